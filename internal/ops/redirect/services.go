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
	rejected := s.Received - before.Received
	hasKeptStatuses := s.Published-before.Published > rejected
	switch {
	case rejected == 0:
		return false
	case hasKeptStatuses: // it gets one try
		return s.Buffers && predatesOutage
	}
	return true
}
