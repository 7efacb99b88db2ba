package runs

import (
	"strings"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
)

// A deposed owner receives forwarded statuses beside its successor, until it learns of the election.
// The forwarding node therefore generates an id for a status that has none, and STATUS stores it once.
// A publisher's retry gets another id, so the owner must not wait for one with the same (countsAsLoss).

// generatedMark follows the conversation and the category in a generated message id.
const generatedMark = ".~fw~"

func generateID(valid *ingest.Status) string {
	return string(valid.Conversation) + "." + string(valid.Category) + generatedMark + nuid.Next()
}

// isPublishersID reports whether a retry would have the same message id.
func isPublishersID(id string) bool { return id != "" && !strings.Contains(id, generatedMark) }
