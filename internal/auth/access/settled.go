package access

// IsSettled reports whether every change and revocation that was reported so far has been applied to
// the clients' grants.
func (a *Access) IsSettled() bool { return a.reviews.isIdle() && a.revocations.isIdle() }

func (r *reviews) isIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.pending) == 0 && len(r.inReview) == 0
}

func (r *revocationChecker) isIdle() bool {
	return r.checked.Load() == r.generation.Load()
}
