package httpsource

// IsStarting reports whether the backend has not yet answered the first probe.
func (s *Source) IsStarting() bool {
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	return s.health.failures > 0
}
