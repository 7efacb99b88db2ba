package runop

import (
	"errors"
	"strings"

	"github.com/statuswire/statuswire/status"
)

// storageFull begins the error's description, by which the server recognizes it. The error shares its
// code with outages, because clients retry that code. In a reply, the field run_storage_full tells
// them apart.
const storageFull = "the storage for runs is full (runs.storage)"

// StorageFullError rejects a write of a conversation that holds too much of the storage for runs.
func StorageFullError(c status.ConversationID, heldBytes int64) *status.Error {
	return status.ErrUnavailable.Withf("%s, and conversation %q holds %d bytes: end its runs, or retry later with the same id", storageFull, c, heldBytes)
}

// IsStorageFull recognizes a StorageFullError inside the server.
// Unlike other errors with its code, it says that the write was not applied.
func IsStorageFull(err error) bool {
	e, ok := errors.AsType[*status.Error](err)
	return ok && e.Is(status.ErrUnavailable) && strings.HasPrefix(e.Description, storageFull)
}
