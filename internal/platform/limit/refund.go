package limit

// Refund returns a token that the key took with Reserve.
func (r *Rates[K]) Refund(key K) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.keys[key]; e != nil && r.rule.Value > 0 {
		e.Value.(*rate[K]).b.refund(r.rule)
	}
}
