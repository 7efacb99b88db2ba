package runop

import (
	"strings"

	"github.com/statuswire/statuswire/status"
)

// The error has the code of any other outage, which released clients retry.
const storageFull = "the storage for runs is full (runs.storage)"

// StorageFullError rejects a write of a conversation that holds too much of the storage for runs.
func StorageFullError(c status.ConversationID, heldBytes int64) *status.Error {
	return status.ErrUnavailable.Withf("%s, and conversation %q holds %d bytes: end its runs, or retry later with the same id", storageFull, c, heldBytes)
}

// IsStorageFull recognizes a StorageFullError.
func IsStorageFull(e *status.Error) bool { return strings.HasPrefix(e.Description, storageFull) }
