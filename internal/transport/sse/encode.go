package sse

import (
	"slices"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/status"
)

// heartbeat is a comment, which EventSource passes over. What is written is never
// changed.
var heartbeat = []byte(":\n\n")

// Variants of a message, none of which another dialect has.
const (
	variantEvent uint8 = iota + 16
	variantTruncated
)

// encodeEvent makes the event of a status, the same for every stream:
//
//	id: 53-d9fdx0sj3k3z-3.engine.3
//	event: status
//	data: {"category":"engine",…}
//
// In front of it stands what was dropped.
func encodeEvent(dst []byte, m *fanout.Message, _ string, _ uint8) []byte {
	dst = slices.Grow(dst, len(m.Data)+160)
	return appendStatus(appendTruncated(dst, m), cursor.Of(m), m.Data)
}

func appendStatus(b []byte, id cursor.ID, data []byte) []byte {
	b = id.Append(append(b, "id: "...))
	return appendEvent(append(b, '\n'), "status", strictjson.OneLine(data))
}

// encodeTruncated is encodeEvent for a stream that does not want the status.
func encodeTruncated(dst []byte, m *fanout.Message, _ string, _ uint8) []byte {
	return appendTruncated(dst, m)
}

func appendTruncated(b []byte, m *fanout.Message) []byte {
	first := m.Header.Get(status.HeaderTruncated)
	if first == "" {
		return b
	}
	return appendEvent(b, "truncated", []byte(`{"first_seq":`+first+`}`))
}

func appendEvent(b []byte, name string, line []byte) []byte {
	b = append(b, "event: "...)
	b = append(b, name...)
	b = append(b, "\ndata: "...)
	b = append(b, line...)
	return append(b, "\n\n"...)
}

// appendRetry appends how long the browser is to wait before it comes back. It is
// a field of the event that follows, or of none.
func appendRetry(b []byte, wait time.Duration) []byte {
	b = append(b, "retry: "...)
	b = strconv.AppendInt(b, wait.Milliseconds(), 10)
	return append(b, '\n')
}

// appendOpening appends the first block of a stream: the reconnect delay, and the id with
// which a client resumes when it is cut before its first status. Without data the block is no
// event, but EventSource keeps its id. A page sees the id only in an event, so it can ask for one.
func appendOpening(b []byte, wait time.Duration, id cursor.ID, asEvent bool) []byte {
	b = append(id.Append(append(appendRetry(b, wait), "id: "...)), '\n')
	if asEvent {
		return appendEvent(b, "position", []byte("{}"))
	}
	return append(b, '\n')
}
