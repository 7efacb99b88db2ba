package intake

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	// ackTimeout matches the default acknowledgement timeout of JetStream clients.
	ackTimeout = 5 * time.Second
	// ackGracePeriod is the time allowed for acknowledgements in flight to arrive.
	ackGracePeriod = 500 * time.Millisecond
)

// StreamFailed tells the publishers that wait for a reply that their statuses may not be stored. A failed
// stream sends no acknowledgements, so they would otherwise wait for their timeout. For statuses of runs, it
// tells all who have published since the given time, and those that have a reply ignore the notice.
// Call it only after Options.Storable has begun to return an error.
func (s *Service) StreamFailed(since time.Time) {
	s.transit.doubtAll()
	s.notifyUnacknowledged(time.Now(), s.recent.takeSince(since), "the stream failed")
}

// LeaderElected is like StreamFailed. A leader that steps down sends no more acknowledgements, even for
// statuses that its successor stores (nats-server 2.15.2). Acknowledgements in flight get time to arrive
// first.
func (s *Service) LeaderElected() {
	s.transit.doubtAll()
	electedAt := time.Now()
	ofRuns := s.recent.takeSince(electedAt.Add(-ackTimeout))
	if pause.For(s.tasks.Done(), ackGracePeriod) {
		s.notifyUnacknowledged(electedAt, ofRuns, "the stream leader changed")
	}
}

// notifyUnacknowledged replies to the requests that are in transit since before a time, and to those of runs.
func (s *Service) notifyUnacknowledged(before time.Time, ofRuns []string, cause string) {
	refusal := unavailable("the status may not be stored, because " + cause)
	s.transit.failRequests(before, refusal)
	response := refusal.Response()
	for _, subject := range ofRuns {
		s.reply(subject, response)
	}
}

// reply sends an error to a publisher on any transport.
func (s *Service) reply(subject string, response []byte) {
	if s.acks.deliver(subject, response) {
		return
	}
	if err := s.nc.Publish(subject, response); err != nil {
		s.opts.Logger.Warn("failed to notify the publisher of an unacknowledged status", "error", err)
	}
}
