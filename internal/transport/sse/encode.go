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

// encodeEvent encodes a status as an event that all streams share:
//
//	id: 53-d9fdx0sj3k3z-3.engine.3
//	event: status
//	data: {"category":"engine",…}
//
// A truncated event precedes it if retention has removed earlier statuses.
func encodeEvent(dst []byte, m *fanout.Message, _ string, variant uint8) []byte {
	dst = slices.Grow(dst, len(m.Data)+168)
	b := appendTruncated(dst, m)
	if !m.IsLoaded() {
		b = appendID(b, cursor.Of(m))
	}
	return framing(variant).frame(appendEvent(b, eventNames[m.Kind], strictjson.OneLine(m.Data)), len(dst))
}

var eventNames = [...]string{fanout.KindStatus: "status", fanout.KindText: "text", fanout.KindRun: "run"}

func appendStatus(b []byte, id cursor.ID, data []byte) []byte {
	return appendEvent(appendID(b, id), eventNames[fanout.KindStatus], strictjson.OneLine(data))
}

func appendID(b []byte, id cursor.ID) []byte { return append(id.Append(append(b, "id: "...)), '\n') }

// encodeTruncated encodes only the truncated event, for a stream that skips the status.
func encodeTruncated(dst []byte, m *fanout.Message, _ string, variant uint8) []byte {
	return framing(variant-variantTruncated).frame(appendTruncated(dst, m), len(dst))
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

// appendRetry appends the retry field, the delay before the client reconnects. It may be part
// of an event or stand alone.
func appendRetry(b []byte, wait time.Duration) []byte {
	b = append(b, "retry: "...)
	b = strconv.AppendInt(b, wait.Milliseconds(), 10)
	return append(b, '\n')
}

// appendOpening appends the first block of a stream: the reconnect delay, and the id with which
// a client resumes if it is disconnected before its first status. A block without data is not
// an event, but EventSource keeps its id. Scripts see ids only in events, so asEvent makes the
// block one.
func appendOpening(b []byte, wait time.Duration, id cursor.ID, asEvent bool) []byte {
	b = append(id.Append(append(appendRetry(b, wait), "id: "...)), '\n')
	if asEvent {
		return appendEvent(b, "position", []byte("{}"))
	}
	return append(b, '\n')
}
