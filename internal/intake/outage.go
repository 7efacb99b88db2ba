package intake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// outagePollInterval is how often a paused backlog checks whether the stream is back.
const outagePollInterval = 20 * time.Millisecond

// ErrRecovering is the result of Options.Outage for an outage that ends within seconds.
var ErrRecovering = errors.New("the node is recovering")

// ErrStalled is why nothing is stored while Options.StalledAt is set.
var ErrStalled = errors.New("this node was stalled and has not reloaded its data yet")

// errCheckingDeletions is the last phase of every outage.
var errCheckingDeletions = fmt.Errorf("%w: it checks for deleted conversations", ErrRecovering)

// outage is the part of the receiver that pauses the backlog while the stream cannot store. Only a
// status without a reply subject waits for that: its publisher could not be told to retry. It is
// guarded by receiver.mu.
type outage struct {
	cause   error     // nil unless the backlog is paused
	checked bool      // in the current batch of submissions
	endedAt time.Time // of the last pause

	mayMissDeletions bool      // from the start of a pause until applyMissedDeletions
	keptSince        time.Time // arrival of the status that the Entrance is handing over, or zero
}

func unavailable(reason string) *status.Error {
	return status.ErrUnavailable.Withf("%s: publish again with the same id", reason)
}

// detectOutageLocked pauses the backlog if p would be lost.
func (in *receiver) detectOutageLocked(p *ingest.Published) {
	switch {
	case canReply(p) || in.outage.cause != nil:
	case !in.outage.keptSince.IsZero():
		in.setOutageLocked(errCheckingDeletions)
	case !in.outage.checked:
		in.outage.checked = true
		in.setOutageLocked(in.service.opts.Outage())
	}
}

// isPausedLocked checks again whether the backlog has to wait for the stream.
func (in *receiver) isPausedLocked() bool {
	var cause error
	if in.backlog.Len() > in.waitingRequests {
		cause = in.service.opts.Outage()
		if cause == nil && in.outage.mayMissDeletions {
			cause = errCheckingDeletions
		}
	}
	in.setOutageLocked(cause)
	return cause != nil
}

// waitDuringOutage returns when it is worth checking again whether the backlog is paused.
func (in *receiver) waitDuringOutage(ctx context.Context) {
	in.mu.Lock()
	isHandingOver := !in.outage.keptSince.IsZero()
	mayCheck := errors.Is(in.outage.cause, errCheckingDeletions) && !isHandingOver
	in.mu.Unlock()
	if mayCheck && in.applyMissedDeletions(ctx) == nil {
		return
	}
	pause.For(ctx.Done(), outagePollInterval)
}

// setKeptSince makes the next statuses count as having waited in an outage since that time, or as
// new ones if it is zero.
func (in *receiver) setKeptSince(arrivedAt time.Time) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.outage.keptSince = arrivedAt
}

func (in *receiver) setOutageLocked(cause error) {
	switch wasPaused := in.outage.cause != nil; {
	case cause != nil && !wasPaused:
		in.service.opts.Logger.Warn("statuses without a reply subject wait until they can be stored", "cause", cause)
	case cause == nil && wasPaused:
		in.outage.endedAt = time.Now()
	}
	in.outage.cause = cause
	in.outage.mayMissDeletions = cause != nil
}

// admitDuringOutageLocked is admit for a paused backlog. A request must not overtake the statuses of
// its conversation, and waits behind them only for ErrRecovering.
func (in *receiver) admitDuringOutageLocked(p *ingest.Published) bool {
	endsSoon := errors.Is(in.outage.cause, ErrRecovering)
	mayWait := endsSoon || !canReply(p)
	switch {
	case canReply(p) && !in.backlog.Has(string(p.Conversation)):
		return true
	case mayWait && in.hasSpace(p, false):
		in.addToBacklog(p, false, cmp.Or(in.outage.keptSince, time.Now()))
	case canReply(p):
		in.service.reject(p, unavailable(in.outage.cause.Error()))
	default:
		in.dropLocked(p)
	}
	return false
}

// admitAfterStallLocked is admit for a message that may have waited in its socket since the stall began.
// Its conversation may have been deleted meanwhile, and the id given to somebody else.
func (in *receiver) admitAfterStallLocked(p *ingest.Published, stalledAt time.Time) {
	switch {
	case canReply(p):
		in.service.reject(p, unavailable(ErrStalled.Error()))
	case in.hasSpace(p, false):
		in.setOutageLocked(ErrStalled)
		in.addToBacklog(p, false, stalledAt)
	default:
		in.dropLocked(p)
	}
}

// checkStall rejects a request of another transport for the same reason.
func (s *Service) checkStall() *status.Error {
	if s.opts.StalledAt().IsZero() {
		return nil
	}
	return unavailable(ErrStalled.Error())
}
