package limit

// Refund returns a token that the key took with Reserve.
func (r *Rates[K]) Refund(key K) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if b := r.buckets.peek(key); b != nil && r.rule.Value > 0 {
		b.refund(r.rule)
	}
}
