package runs

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// term is one period in which this node owns the runs.
type term struct {
	// These belong to the Service.
	deps      *Deps
	opts      Options
	store     *journal.Store
	counts    *counts
	losses    *lossQueue
	strays    *strays
	startedAt time.Time

	ctx      context.Context // canceled when the term ends
	resign   context.CancelFunc
	subs     []*nats.Subscription
	stream   journal.StatusInfo // as recovery found it
	lastTick atomic.Int64       // in nanoseconds since startedAt; 0 during recovery
}

func newTerm(s *Service) *term {
	t := &term{deps: &s.deps, opts: s.opts, store: s.store, counts: &s.counts, losses: &s.losses, strays: &s.strays, startedAt: s.startedAt}
	t.ctx, t.resign = context.WithCancel(s.tasks.Context())
	return t
}

func (t *term) markTick() { t.lastTick.Store(int64(time.Since(t.startedAt))) }

func (t *term) recovering() bool { return t.lastTick.Load() == 0 }

// isLeader returns false if another node may have been elected.
func (t *term) isLeader() bool {
	if !t.deps.Clustered {
		return true
	}
	ticked := time.Duration(t.lastTick.Load())
	return (ticked == 0 || time.Since(t.startedAt)-ticked <= maxStall) && t.deps.IsLeader()
}

// confirmActive ends the term if another node may have been elected, and reports whether it is still running.
func (t *term) confirmActive() bool {
	if !t.isLeader() {
		t.resign()
	}
	return t.ctx.Err() == nil
}

// fail ends the term. The next one recovers from the streams.
func (t *term) fail(err error) {
	if err != nil && t.ctx.Err() == nil {
		t.deps.Logger.Warn("runs are unavailable until they are reloaded from the streams", "error", err)
	}
	t.resign()
}

// failOn ends the term if err is set, as it must after a write whose outcome is unknown. It
// returns the error for the client.
func (t *term) failOn(err error) error {
	if err == nil {
		return nil
	}
	t.fail(err)
	return errUnavailable
}

// checkSpace returns the error for a client while the disk is full. A write that fails, or that the
// journal refuses, would end the term, and with it all reads.
func (t *term) checkSpace() error {
	if err := t.deps.CheckSpace(); err != nil {
		return status.ErrUnavailable.Withf("%v: try again", err)
	}
	return nil
}

// awaitSpace returns false if the term has ended.
func (t *term) awaitSpace() bool {
	for t.checkSpace() != nil {
		if !pause.For(t.ctx.Done(), state.TickInterval) {
			return false
		}
	}
	return t.ctx.Err() == nil
}

// subscribe subscribes without a queue group, because a stalled former owner would get a share
// of the messages.
func (t *term) subscribe(nc *nats.Conn, subject string, h nats.MsgHandler) error {
	sub, err := nc.Subscribe(subject, h)
	if err == nil {
		t.subs = append(t.subs, sub)
		err = sub.SetPendingLimits(2*maxQueuedStatuses, 2*maxQueuedBytes)
	}
	return err
}
