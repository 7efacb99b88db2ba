package intake

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/status"
)

// outagePollInterval is how often a paused backlog checks whether the stream is back.
const outagePollInterval = 20 * time.Millisecond

// ErrRecovering is the result of Options.Outage for an outage that ends within seconds.
var ErrRecovering = errors.New("the runs are being recovered")

// outage is the part of the receiver that pauses the backlog while the stream cannot store. Only a
// status without a reply subject waits for that: its publisher could not be told to retry. It is
// guarded by receiver.mu.
type outage struct {
	cause   error     // nil unless the backlog is paused
	checked bool      // in the current batch of submissions
	endedAt time.Time // of the last pause
}

func unavailable(reason string) *status.Error {
	return status.ErrUnavailable.Withf("%s: publish again with the same id", reason)
}

// detectOutageLocked pauses the backlog if r would be lost.
func (in *receiver) detectOutageLocked(r *rawSubmission) {
	if r.canReply() || in.outage.checked || in.outage.cause != nil {
		return
	}
	in.outage.checked = true
	in.setOutageLocked(in.service.opts.Outage())
}

// isPausedLocked checks again whether the backlog has to wait for the stream.
func (in *receiver) isPausedLocked() bool {
	var cause error
	if in.backlog.Len() > in.waitingRequests {
		cause = in.service.opts.Outage()
	}
	in.setOutageLocked(cause)
	return cause != nil
}

func (in *receiver) setOutageLocked(cause error) {
	switch wasPaused := in.outage.cause != nil; {
	case cause != nil && !wasPaused:
		in.service.opts.Logger.Warn("statuses without a reply subject wait until they can be stored", "cause", cause)
	case cause == nil && wasPaused:
		in.outage.endedAt = time.Now()
	}
	in.outage.cause = cause
}

// admitDuringOutageLocked is admit for a paused backlog. A request must not overtake the statuses of
// its conversation, and waits behind them only for ErrRecovering.
func (in *receiver) admitDuringOutageLocked(r *rawSubmission) bool {
	endsSoon := errors.Is(in.outage.cause, ErrRecovering)
	mayWait := endsSoon || !r.canReply()
	switch {
	case r.canReply() && !in.backlog.Has(string(r.conversation)):
		return true
	case mayWait && in.hasSpace(r, false):
		in.addToBacklog(r, false, time.Now())
	case r.canReply():
		in.service.reject(r, unavailable(in.outage.cause.Error()))
	default:
		in.drop(r)
	}
	return false
}
