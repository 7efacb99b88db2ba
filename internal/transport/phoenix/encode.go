package phoenix

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/internal/transport/websocket"
	"github.com/statuswire/statuswire/status"
)

// format is how a socket's frames are encoded. It is also the variant under which a message
// caches its frame, so all sockets of one format and join_ref share the bytes.
type format uint8

const (
	formatV1      format = 1 << 0
	formatDeflate format = 1 << 1
	formatBody    format = 1 << 2 // the variant of a pushBody
	formatBase    format = 1 << 7 // keeps the variants apart from those of other transports
)

func (f format) serializer() serializer {
	if f&formatV1 != 0 {
		return v1
	}
	return v2
}

// append appends a message as one WebSocket frame.
func (f format) append(dst []byte, m frame) []byte {
	text := f.serializer().append(nil, m)
	if f&formatDeflate != 0 {
		if body := websocket.AppendDeflated(nil, text); len(body) > 0 {
			return websocket.AppendDeflatedFrame(dst, ws.OpText, nil, body)
		}
	}
	return websocket.AppendFrame(slices.Grow(dst, websocket.MaxHeaderBytes+len(text)), ws.OpText, text)
}

const topicPrefix = "status:"

// pushRef returns the join_ref of the channel's events. With it, the client keeps events that
// were in flight when it left from reaching its next channel on the topic. V1 has none.
func (ch *channel) pushRef() ref {
	if ch.socket.format.serializer() == v1 {
		return ""
	}
	return ch.joinRef
}

// pushBody is the part of an event that follows the join_ref, and is the same for all sockets of
// a format. Its first byte is bodyPlain or bodyDeflated. An empty one is no event.
type pushBody []byte

const (
	bodyPlain = iota
	bodyDeflated
)

func (f format) body(c status.ConversationID, event string, payload []byte) pushBody {
	text := f.serializer().append(nil, frame{"", noRef, topicPrefix + string(c), event, payload})
	text = bytes.TrimPrefix(text, []byte("["))
	if f&formatDeflate != 0 {
		if body := websocket.AppendDeflated(pushBody{bodyDeflated}, text); len(body) > 1 {
			return body
		}
	}
	return append(pushBody{bodyPlain}, text...)
}

// append appends the event as one WebSocket frame. joinRef is the result of pushRef.
func (b pushBody) append(dst []byte, joinRef ref) []byte {
	if len(b) == 0 {
		return dst
	}
	prefix := make([]byte, 0, 32)
	if joinRef != "" {
		prefix = append(append(prefix, '['), joinRef...)
	}
	if b[0] == bodyDeflated {
		return websocket.AppendDeflatedFrame(dst, ws.OpText, prefix, b[1:])
	}
	length := len(prefix) + len(b[1:])
	dst = websocket.AppendHeader(slices.Grow(dst, websocket.MaxHeaderBytes+length), ws.OpText, length)
	return append(append(dst, prefix...), b[1:]...)
}

// encodeStatus is the fanout.Encoder for a status_update, preceded by a gap event if needed.
func encodeStatus(dst []byte, m *fanout.Message, joinRef string, variant uint8) []byte {
	f := format(variant)
	dst = f.gapBefore(m).append(dst, ref(joinRef))
	return pushBody(m.Encoded("", uint8(f|formatBody), encodeStatusBody)).append(dst, ref(joinRef))
}

func encodeStatusBody(_ []byte, m *fanout.Message, _ string, variant uint8) []byte {
	f := format(variant)
	c, _ := status.ConversationOf(m.Subject)
	switch m.Kind {
	case fanout.KindText:
		return f.body(c, "text", withEventID(m))
	case fanout.KindRun:
		return f.body(c, "run", m.Data)
	}
	return f.status(storedOf(m), false)
}

// withEventID returns the payload of a text message, with an id if it stands for a delta.
func withEventID(m *fanout.Message) []byte {
	if m.IsLoaded() {
		return m.Data
	}
	id := marshal(string(cursor.Of(m).Append(nil)))
	return slices.Concat([]byte(`{"event_id":`), id, []byte(","), m.Data[1:])
}

func storedOf(m *fanout.Message) cursor.Stored {
	return cursor.Stored{ID: cursor.Of(m), Subject: m.Subject, Data: m.Data}
}

// gapBefore returns a gap event if retention has removed statuses before m.
func (f format) gapBefore(m *fanout.Message) pushBody {
	first := m.Header.Get(status.HeaderTruncated)
	if first == "" {
		return nil
	}
	c, _ := status.ConversationOf(m.Subject)
	return f.gap(c, first)
}

// gap returns a gap event with the first sequence that is still stored.
func (f format) gap(c status.ConversationID, first string) pushBody {
	return f.body(c, "gap", []byte(`{"first_seq":`+first+`}`))
}

// deleted returns the event that reports the deletion of the statuses up to a sequence.
func (f format) deleted(c status.ConversationID, upTo uint64) pushBody {
	return f.body(c, "deleted", fmt.Appendf(nil, `{"up_to_seq":%d}`, upTo))
}

// status returns a status_update. It skips a payload that is not a JSON object, which
// would make the client throw or disconnect. The intake never stores such payloads. isStart marks the
// first status of a channel that has not resumed.
func (f format) status(st cursor.Stored, isStart bool) pushBody {
	c, category, err := status.ParseSubject(st.Subject)
	if err != nil {
		return nil
	}
	fields, err := strictjson.Read(st.Data)
	if errors.Is(err, strictjson.ErrDuplicateField) { // for duplicate fields the last one wins, as in JSON.parse
		err = json.Unmarshal(st.Data, &fields)
	}
	if err != nil {
		return nil
	}
	fields["category"] = marshal(category)
	fields["event_id"] = marshal(string(st.ID.Append(nil)))
	if isStart {
		fields["history_start"] = json.RawMessage("true")
	}
	if metadata := fields["metadata"]; metadata == nil || string(metadata) == "null" {
		fields["metadata"] = json.RawMessage("{}")
	}
	payload := make([]byte, 0, len(st.Data)+128)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		payload = append(append(append(append(payload, ','), marshal(name)...), ':'), fields[name]...)
	}
	payload[0] = '{'
	return f.body(c, "status_update", append(payload, '}'))
}
