package redirect

import "time"

// Service is the NATS connection of a service.
type Service struct {
	ID        uint64
	OpenedAt  time.Time
	Published int64 // messages that it has sent
	Received  int64
	// Buffers is false for a client that drops what it publishes while it reconnects.
	Buffers bool
}

// serviceWatch remembers the services as they were when the node stopped storing statuses.
type serviceWatch struct{ before map[uint64]Service }

func newServiceWatch(services []Service) *serviceWatch {
	w := &serviceWatch{before: map[uint64]Service{}}
	for _, s := range services {
		w.before[s.ID] = s
	}
	return w
}

// shouldTry reports whether a service should look for another node, although there may be none. This node
// rejects requests, but keeps statuses without a reply subject, of which a disconnect can lose some.
func (w *serviceWatch) shouldTry(s Service) bool {
	before, predatesOutage := w.before[s.ID]
	switch {
	case s.Received == before.Received: // nothing was rejected
		return false
	case w.hasKeptStatuses(s): // it gets one try
		return s.Buffers && predatesOutage
	}
	return true
}

// shouldTryLate reports whether a service with kept statuses should look for another node after a long wait.
func (w *serviceWatch) shouldTryLate(s Service) bool { return s.Buffers && w.hasKeptStatuses(s) }

func (w *serviceWatch) hasKeptStatuses(s Service) bool {
	before := w.before[s.ID]
	return s.Published-before.Published > s.Received-before.Received
}
