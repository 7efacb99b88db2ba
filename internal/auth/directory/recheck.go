package directory

import (
	"hash/maphash"
	"time"

	"github.com/statuswire/statuswire/status"
)

// An external directory need not report its changes, so access is checked again as time passes (ADR 0061).
// A yes is at most MaxReplyAge old when it is returned, and is then relied on for ConfirmedFor. That leaves
// half a second of the ten in which a removed member's access must end.
const (
	// MaxReplyAge is how long a yes is cached, from when its query began.
	MaxReplyAge = 5 * time.Second
	// ConfirmedFor is how long data may be delivered after a check began.
	ConfirmedFor = 4500 * time.Millisecond
	// IdleInterval is the time between the checks of a client that receives nothing.
	IdleInterval = time.Minute - MaxReplyAge
)

// minConfirmation lets the data that has waited for a slow check be delivered.
const minConfirmation = 250 * time.Millisecond

// ConfirmedUntil returns the end of delivery for a check that began at the given time, and has just succeeded.
func ConfirmedUntil(began time.Time) time.Time {
	return time.Now().Add(max(ConfirmedFor-time.Since(began), minConfirmation))
}

var turnSeed = maphash.MakeSeed()

// TurnOf returns a number with which periodic checks are spread. The clients of one user have the same,
// so that they share the cached replies.
func TurnOf(u status.UserID) uint64 { return maphash.String(turnSeed, string(u)) }
