package clientconn

import "time"

// Deps returns the hub's dependencies.
func (h *Hub) Deps() Deps { return h.deps }

// Scheduled reports whether any session is polled for acknowledgements, and for idle refreshes.
func (h *Hub) Scheduled() (acks, refreshes bool) {
	return !h.ackScheduler.IsEmpty(), !h.refreshScheduler.IsEmpty()
}

// RefreshOverdue runs an overdue idle refresh, and reports whether it confirmed the positions.
func (s *Session) RefreshOverdue() bool {
	s.mu.Lock()
	s.resumption.refreshedAt = time.Time{}
	s.mu.Unlock()
	s.refreshIfIdle()
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.resumption.refreshedAt.IsZero()
}
