package intake

import (
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/status"
)

// Stats holds the counters since Start.
type Stats struct {
	Received   uint64            // all statuses received
	Forwarded  uint64            // on their way to the stream, or stored
	Refused    map[string]uint64 // rejected, by error name, such as "unknown_category"
	Unanswered uint64            // rejected without a reply to the publisher
	Dropped    uint64            // dropped without a reply: under extreme overload, or from the backlog after a revocation
	Repeated   uint64            // tries after the first, of statuses without a reply subject

	Waiting    int           // statuses that wait for storage or delivery to catch up now
	Overloaded time.Duration // time during which publishers were slowed down noticeably, or rejected
}

type counters struct {
	received, forwarded, unanswered, dropped atomic.Uint64
	repeated                                 atomic.Uint64
	waiting                                  atomic.Int64
	rejected                                 map[int]*rejectionCounter // by ErrCode; the map is read-only
}

type rejectionCounter struct {
	name string
	n    atomic.Uint64
}

func newCounters() *counters {
	c := &counters{rejected: map[int]*rejectionCounter{}}
	for _, e := range status.Errors() {
		c.rejected[e.Error.ErrCode] = &rejectionCounter{name: e.Name}
	}
	c.rejected[status.ErrWrongStream.ErrCode] = c.rejected[status.ErrHeaderNotAllowed.ErrCode]
	return c
}

func (c *counters) countRejection(e *status.Error) {
	if r := c.rejected[e.ErrCode]; r != nil {
		r.n.Add(1)
	}
}

// Stats returns the current counters. They are not read atomically as a set.
func (s *Service) Stats() Stats {
	stats := Stats{
		Received:   s.counts.received.Load(),
		Forwarded:  s.counts.forwarded.Load(),
		Unanswered: s.counts.unanswered.Load(),
		Dropped:    s.counts.dropped.Load(),
		Repeated:   s.counts.repeated.Load(),
		Waiting:    int(s.counts.waiting.Load()),
		Overloaded: s.overload.Total(),
		Refused:    map[string]uint64{},
	}
	for _, r := range s.counts.rejected {
		if n := r.n.Load(); n > 0 {
			stats.Refused[r.name] = n
		}
	}
	return stats
}
