package sendqueue

// Count counts a message that DeliverBatch wrote as part of another subscription's batch. The
// tally must have no maximum.
func (o *Outbox) Count(t *Tally) {
	o.mu.Lock()
	t.delivered++
	o.mu.Unlock()
}
