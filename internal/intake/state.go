package intake

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/intake/admission"
	"github.com/statuswire/statuswire/status"
)

// ErrRecovering is the result of Options.Outage for an outage that ends within seconds.
var ErrRecovering = errors.New("the node is recovering")

// ErrStalled is why nothing is stored while Options.StalledAt is set.
var ErrStalled = errors.New("this node was stalled and has not reloaded its data yet")

// errCheckingDeletions is the cause of a pause in admission.CheckingDeletions.
var errCheckingDeletions = errors.New("the node is recovering: it checks for deleted conversations")

// machine is the part of the receiver that keeps its state. It is guarded by receiver.mu.
type machine struct {
	state         admission.State
	pauseCause    error     // for logs and replies; nothing is decided by it
	resumedAt     time.Time // end of the last pause
	streamChecked bool      // in the current batch of submissions
}

// applyLocked is the only function that changes the state. cause is that of an outage, or nil.
func (in *receiver) applyLocked(event admission.Event, cause error) {
	wasPaused := in.state.IsPaused()
	in.state = in.state.After(event)
	switch {
	case cause != nil:
		in.pauseCause = cause
	case in.state == admission.CheckingDeletions:
		in.pauseCause = errCheckingDeletions
	}
	switch {
	case in.state.IsPaused() && !wasPaused:
		in.service.opts.Logger.Warn("statuses without a reply subject wait until they can be stored", "cause", in.pauseCause)
	case wasPaused && !in.state.IsPaused():
		in.resumedAt = time.Now()
	}
}

// checkStreamLocked updates the state with the result of Options.Outage.
func (in *receiver) checkStreamLocked() {
	switch cause := in.service.opts.Outage(); {
	case cause == nil && in.service.transit.isFull():
		in.applyLocked(admission.StreamDown, errTransitFull)
	case cause == nil:
		in.applyLocked(admission.StreamUp, nil)
	case errors.Is(cause, ErrRecovering):
		in.applyLocked(admission.StreamRecovering, cause)
	default:
		in.applyLocked(admission.StreamDown, cause)
	}
}

// outage returns the result of Options.Outage.
func (in *receiver) outage() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.service.opts.Outage()
}

// updateForPlainLocked updates the state for a plain message that arrives while it is open. One check
// of the stream serves a whole batch.
func (in *receiver) updateForPlainLocked(wasKept bool) {
	switch {
	case wasKept:
		in.applyLocked(admission.PlainHandedOver, nil)
	case !in.streamChecked:
		in.streamChecked = true
		in.checkStreamLocked()
	}
}

// updateForBacklogLocked updates the state before the backlog is served.
func (in *receiver) updateForBacklogLocked() {
	if hasPlain := in.backlog.Len() > in.waitingRequests; hasPlain {
		in.checkStreamLocked()
	} else {
		in.applyLocked(admission.NoPlainWaits, nil)
	}
}

func unavailable(reason string) *status.Error {
	return status.ErrUnavailable.Withf("%s: publish again with the same id", reason)
}

// wasStalledSince reports whether the node has been stalled, or has been recovering from a stall, at
// any time since then. Asking only about the present would miss whatever has waited for the recovery.
func (s *Service) wasStalledSince(arrivedAt time.Time) bool {
	return !s.opts.StalledAt().IsZero() || s.opts.RecoveredAt().After(arrivedAt)
}

// checkStall rejects a request of another transport, as admission.RejectStalled does.
func (s *Service) checkStall(arrivedAt time.Time) *status.Error {
	if s.wasStalledSince(arrivedAt) {
		return unavailable("this node was stalled while the request waited")
	}
	return nil
}
