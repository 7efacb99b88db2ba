package runop

import (
	"slices"

	"github.com/statuswire/statuswire/status"
)

// MaxValueDepth is how deep a result, an error, an answer or metadata may nest. An event is a
// status, and holds such a value two levels down.
const MaxValueDepth = status.MaxDepth - 2

// IsWithinDepth reports whether a JSON value nests at most MaxValueDepth levels.
func IsWithinDepth(value []byte) bool {
	return status.WellFormed(slices.Concat([]byte(`{"a":[`), value, []byte(`]}`)))
}
