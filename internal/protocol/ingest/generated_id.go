package ingest

import (
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// In a cluster, a status can reach the stream twice: its node repeats it, or a deposed owner of the runs
// receives it beside its successor. The node therefore generates an id for such a status if it has none.

// generatedMark follows the conversation and the category in a generated message id.
const generatedMark = ".~fw~"

// AppendGeneratedID appends a header with a message id for valid. No other status may have the same unique part.
func AppendGeneratedID[U string | []byte](h natsproto.Header, valid *Status, unique U) natsproto.Header {
	var buffer [256]byte
	id := append(buffer[:0], valid.Conversation...)
	id = append(id, '.')
	id = append(id, valid.Category...)
	id = append(id, generatedMark...)
	id = append(id, unique...)
	return natsproto.AppendField(h, status.HeaderMsgID, id)
}

// IsPublishersID reports whether a publisher's retry would have the same message id.
func IsPublishersID(id string) bool { return id != "" && !strings.Contains(id, generatedMark) }
