package kvcache

// StandStill has the bucket find out that the process has not run for a while.
func (b *Bucket[T]) StandStill() { b.beaten.Add(-int64(standstill)) }
