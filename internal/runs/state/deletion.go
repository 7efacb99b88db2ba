package state

import (
	"crypto/sha256"
	"encoding/binary"
	"time"

	"github.com/statuswire/statuswire/status"
)

// Deletion has the tombstones of runs that were deleted together. They outlive the runs and their
// conversation, and stop the workers and retries that are still on their way.
type Deletion struct {
	Conversation status.ConversationID `json:"conversation"`
	At           time.Time             `json:"at"`
	Until        time.Time             `json:"until"`
	Runs         []uint64              `json:"runs"` // see HashID
}

// HashID returns what a Deletion keeps of a run's id.
func HashID(id string) uint64 {
	sum := sha256.Sum256([]byte(id))
	return binary.BigEndian.Uint64(sum[:])
}

// QueuedUntil returns how long a queue may hold a delivery of the run, if that is deleted now. The zero
// Record stands for a run with the default settings.
func (r Record) QueuedUntil(now time.Time) time.Time {
	return latest(now, r.RetryAt).Add(max(durationOr(r.QueueTimeout, 0), defaultQueueTimeout))
}
