package runs

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// Publishers that do not wait for acknowledgements can outrun storage. The owner then stops
// taking their statuses, which wait in the broadcaster or, if they come from another node, in the
// subscription to StatusSubject. Both reject what they cannot hold.

const (
	// maxInFlight is how many statuses of a run may wait for storage.
	maxInFlight = 8000
	// maxInFlightBytes limits those of all runs, each counted with statusOverhead. A run without
	// any may still send one.
	maxInFlightBytes = 16 << 20
	statusOverhead   = 1 << 10
	// maxForwardedBytes limits the forwarded statuses that wait for the owner, in the same way.
	maxForwardedBytes = 32 << 20
	// Those without a reply subject cannot be retried, and are kept up to these limits. At twice
	// as much, when even rejecting is too slow, nats.go drops messages and reports that.
	maxQueuedStatuses = nats.DefaultSubPendingMsgsLimit
	maxQueuedBytes    = nats.DefaultSubPendingBytesLimit
)

var errOverloaded = status.ErrOverloaded.Withf("too many statuses of runs at the moment: publish again with the same id")

// awaitRun returns the run's entry, if any, once its text is loaded and it may send another
// status. The caller must hold mu, which is released while waiting.
func (o *owner) awaitRun(c status.ConversationID, id string) *entry {
	for {
		e := o.lookup(c, id)
		if e == nil || e.run == nil || !e.run.unloaded && o.hasRoom(e.run) || o.ctx.Err() != nil {
			return e
		}
		r, unloaded := e.run, e.run.unloaded
		o.mu.Unlock()
		if unloaded {
			_ = o.useText(r) // a failure has ended the term
		} else {
			pause.For(o.ctx.Done(), batchWindow)
		}
		o.mu.Lock()
	}
}

func (o *owner) hasRoom(r *run) bool {
	n := len(r.queue) + len(r.deferred) + r.awaitingJournal
	return n == 0 || n < maxInFlight && o.inFlightBytes < maxInFlightBytes
}

// track counts a status as in flight until finish. The caller must hold mu.
func (o *owner) track(f *pendingStatus) {
	if f.tracked == 0 {
		f.tracked = f.size + statusOverhead
		o.inFlightBytes += f.tracked
	}
}

// shed returns an error for a forwarded status if too many wait behind it.
func (o *owner) shed(queue *nats.Subscription, s *submission) *status.Error {
	count, bytes, _ := queue.Pending() // negative once it is closed
	if bytes+count*statusOverhead <= maxForwardedBytes || s.m.Reply == "" && count <= maxQueuedStatuses && bytes <= maxQueuedBytes {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.tickedAt.Sub(o.overloadLoggedAt) > logInterval {
		o.overloadLoggedAt = o.tickedAt
		o.deps.Logger.Warn("statuses of runs arrive from other nodes faster than they are stored; rejecting some", "conversation", string(s.c))
	}
	return errOverloaded
}
