package intake

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	// ackTimeout matches the default acknowledgement timeout of JetStream clients.
	ackTimeout = 5 * time.Second
	// ackGracePeriod is the time allowed for acknowledgements in flight to arrive.
	ackGracePeriod = 500 * time.Millisecond
)

// StreamFailed notifies the publishers of statuses forwarded since the given time that these
// may not have been stored. A failed stream sends no acknowledgements, so they would otherwise
// wait for their timeout. Publishers that already have an acknowledgement ignore the notice.
// Call it only after Options.Storable has begun to return an error.
func (s *Service) StreamFailed(since time.Time) {
	if count := s.unconfirmed.takeSince(since); count > 0 {
		s.counts.unconfirmed.Add(count)
		s.opts.Logger.Error("statuses without a reply subject may be lost, because the stream failed while they were in transit", "count", count, "since", since)
	}
	records := s.recent.takeSince(since)
	for _, sent := range records {
		if sent.relayed {
			s.ackProxy.release() // the stream will not reply
		}
	}
	s.notifyUnacknowledged(records, "the status may not be stored, because the stream failed: publish again with the same id")
}

// LeaderElected notifies the publishers of statuses forwarded so far that these may not have
// been stored. A leader that steps down sends no more acknowledgements, even for statuses that
// its successor stores (nats-server 2.15.2). Acknowledgements in flight get time to arrive
// first.
func (s *Service) LeaderElected() {
	records := s.recent.takeSince(time.Now().Add(-ackTimeout))
	if pause.For(s.tasks.Done(), ackGracePeriod) {
		s.notifyUnacknowledged(records, "the status may not be stored, because the stream leader changed: publish again with the same id")
	}
}

func (s *Service) notifyUnacknowledged(records []sendRecord, reason string) {
	refusal := status.ErrUnavailable.Withf("%s", reason).Response()
	for _, sent := range records {
		if s.acks.deliver(sent.reply, refusal) {
			continue
		}
		if err := s.nc.Publish(sent.reply, refusal); err != nil {
			s.opts.Logger.Warn("failed to notify the publisher of an unacknowledged status", "error", err)
		}
	}
}
