package streampos

import (
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// These are the limits on a user's reads of stored statuses. The edge applies them
// to history requests, and clientconn to subscriptions that begin with the history.

// MaxHistoryStatuses is the most statuses that a client may ask for at once.
const MaxHistoryStatuses = 10_000

// The byte rate of one user.
const (
	PeakBytesPerSecond   = 8 << 20
	SteadyBytesPerSecond = 2 << 20
	BurstBytes           = 8 << 20
	AtOnceBytes          = 128 << 10 // one batch, which a history request also gets without delay
)

// linkBytesFactor lets the user of a read-only link read more, because it stands for all viewers.
const linkBytesFactor = 32

// ChargedBytes returns what a read costs of the user's byte allowance.
func ChargedBytes(u status.UserID, bytes int) int {
	if credential.IsLink(u) {
		return bytes / linkBytesFactor
	}
	return bytes
}
