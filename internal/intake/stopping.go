package intake

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
)

const (
	// settleTimeout limits a stopping node's wait for the stream, which may have lost its quorum.
	settleTimeout = 2 * time.Second
	// maxDelayedReplies bounds the memory of stopState.
	maxDelayedReplies = 64 << 10
	// lastRepeatTimeout lets a stopping node repeat its plain statuses after an election.
	lastRepeatTimeout = 10 * time.Second
	// lastHoldTimeout limits a stopping node's wait for Options.LacksSpace, which can last a minute.
	lastHoldTimeout = 2 * time.Second
)

var errStopping = unavailable("this server is stopping")

// stopState is the part of the receiver that turns requests away while the node stops. It is
// guarded by receiver.mu.
//
// Their reply is "no responders", the only one that SDKs retry by themselves. nats.go does so for
// half a second, so the replies are delayed until just before the disconnect.
type stopState struct {
	hasBegun      bool
	repliesAtOnce bool
	replies       []string // the reply subjects of the requests that wait for RejectRequests
}

// turnAwayLocked rejects a request that has arrived after the stop began.
func (in *receiver) turnAwayLocked(p *ingest.Published) {
	in.service.recordRejection(p, errStopping)
	if reply := string(p.Reply); isAllowedReplySubject(reply) {
		in.stop.replies = append(in.stop.replies, reply)
	}
	if in.stop.repliesAtOnce || len(in.stop.replies) >= maxDelayedReplies {
		in.sendNoRespondersLocked()
	}
}

func (in *receiver) sendNoRespondersLocked() {
	out := inproc.NewWriter(in.service.nc)
	for _, reply := range in.stop.replies {
		_ = out.PublishNoResponders(reply) // if this fails, the publisher times out
	}
	_ = out.Flush()
	in.stop.replies = nil
}

// limitHold lets the backlog be stored before the node exits, even if that displaces the oldest statuses.
func (s *Service) limitHold() { s.holdEnd.CompareAndSwap(nil, new(time.Now().Add(lastHoldTimeout))) }

// waitsForSpace reports whether heavy publishers must wait for Options.LacksSpace.
func (s *Service) waitsForSpace() bool {
	if end := s.holdEnd.Load(); end != nil && time.Now().After(*end) {
		return false
	}
	return s.opts.LacksSpace != nil && s.opts.LacksSpace()
}

// FinishRequests replies to the NATS requests in progress, and leaves later ones to RejectRequests.
// Statuses without a reply subject are accepted until Stop.
func (s *Service) FinishRequests(ctx context.Context) {
	s.limitHold()
	in := &s.receiver
	in.mu.Lock()
	in.stop.hasBegun = true
	in.forwarder.flush()
	in.backlogChanged()
	in.mu.Unlock()
	for in.isServingRequests() && pause.For(ctx.Done(), time.Millisecond) {
	}
	for _, w := range s.workers {
		_ = w.awaitQueue(ctx) // then settle fails too
	}
	if s.settle(ctx) != nil {
		s.notifyUnacknowledged(time.Now(), s.recent.takeSince(time.Now().Add(-ackTimeout)), "this server is stopping")
	}
	for request := range s.runRequests.Range { // a long poll would outlast its connection
		s.replyToRunRequest(request.(*nats.Msg), errStopping.Response())
	}
	_ = s.flush(ctx) // Stop reports a broken connection
}

// RejectRequests replies to the requests that have arrived since FinishRequests began, and to later
// ones at once. Their publishers should be disconnected right after it.
func (s *Service) RejectRequests(ctx context.Context) {
	in := &s.receiver
	in.mu.Lock()
	in.stop.repliesAtOnce = true
	in.sendNoRespondersLocked()
	in.mu.Unlock()
	_ = s.flush(ctx) // Stop reports a broken connection
}

// isServingRequests reports whether the backlog has requests, and is moving.
func (in *receiver) isServingRequests() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.waitingRequests > 0 && !in.state.IsPaused()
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
	for !s.hasReplied() {
		if !pause.For(ctx.Done(), time.Millisecond) {
			return ctx.Err()
		}
	}
	return s.opts.AwaitStored(ctx) // for the statuses of runs
}

// hasReplied reports whether every reply that passes through the Service is sent, or too late.
func (s *Service) hasReplied() bool {
	_, requests := s.transit.pending()
	return requests+s.detours.pending() == 0
}

// awaitTransit waits until the plain statuses are stored and the replies sent. It logs what is lost instead.
func (s *Service) awaitTransit(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, lastRepeatTimeout)
	defer cancel()
	for {
		plain, _ := s.transit.pending()
		if plain == 0 && s.hasReplied() && s.waitingRuns.Load() == 0 {
			return nil
		}
		if pause.For(limited.Done(), time.Millisecond) {
			continue
		}
		if plain > 0 {
			s.opts.Logger.Error("stopped before the backlog was stored", "dropped", plain)
		}
		return ctx.Err()
	}
}
