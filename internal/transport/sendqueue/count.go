package sendqueue

// Count notes a message that DeliverRun wrote in a run of another subscription. The tally
// must have no maximum.
func (o *Outbox) Count(t *Tally) {
	o.mu.Lock()
	t.delivered++
	o.mu.Unlock()
}
