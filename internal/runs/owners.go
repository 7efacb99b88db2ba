package runs

import (
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/status"
)

// When an external directory gives an id to other users, its runs are hidden (ADR 0062). Only operators see
// them, nobody changes them, and their events are not published.

// isHidden accepts nil.
func (d *Deps) isHidden(e *catalog.Entry) bool {
	if e == nil || d.EarlierPeriods == nil || e.Tombstone {
		return false
	}
	return d.EarlierPeriods(e.Conversation).HidesRun(time.Unix(0, e.Started))
}

func hiddenError(run string) *status.Error {
	return status.ErrUnknownConversation.Withf(
		"run %q belongs to earlier users of this conversation's id: use another run id, or delete that run", run)
}
