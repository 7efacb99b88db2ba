package intake

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// settleTimeout limits a stopping node's wait for the stream, which may have lost its quorum.
const settleTimeout = 2 * time.Second

var errStopping = unavailable("this server is stopping")

// FinishRequests replies to the NATS requests in progress, and rejects later ones, so that their
// publishers can be disconnected. Statuses without a reply subject are accepted until Stop.
func (s *Service) FinishRequests(ctx context.Context) {
	in := &s.receiver
	in.mu.Lock()
	in.stopping = true
	in.forwarder.flush()
	in.backlogChanged()
	in.mu.Unlock()
	for in.isServingRequests() && pause.For(ctx.Done(), time.Millisecond) {
	}
	for _, w := range s.workers {
		_ = w.awaitQueue(ctx) // then settle fails too
	}
	if s.settle(ctx) != nil {
		records := s.recent.takeSince(time.Now().Add(-ackTimeout))
		s.notifyUnacknowledged(records, "the status may not be stored, because this server is stopping: publish again with the same id")
	}
	for request := range s.runRequests.Range { // a long poll would outlast its connection
		s.replyToRunRequest(request.(*nats.Msg), errStopping.Response())
	}
	_ = s.flush(ctx) // Stop reports a broken connection
}

// isServingRequests reports whether the backlog has requests, and is moving.
func (in *receiver) isServingRequests() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.waitingRequests > 0 && in.outage.cause == nil
}

// settle waits until the stream has stored and acknowledged what was forwarded just before.
func (s *Service) settle(ctx context.Context) error {
	s.receiver.mu.Lock()
	idleFor := time.Since(s.receiver.activeAt)
	outage := s.opts.Outage()
	s.receiver.mu.Unlock()
	if idleFor > ackTimeout {
		return nil
	}
	if outage != nil {
		return outage
	}
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	if err := s.opts.AwaitStored(ctx); err != nil {
		return err
	}
	s.markers.waitIdle(ctx)
	return s.relay.waitIdle(ctx)
}
