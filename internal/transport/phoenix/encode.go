package phoenix

import (
	"encoding/json"
	"errors"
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
// caches its frame, so all sockets of one format share the bytes.
type format uint8

const (
	formatV1      format = 1 << 0
	formatDeflate format = 1 << 1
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

// broadcast returns a message without refs, which is the same for every socket.
func broadcast(c status.ConversationID, event string, payload []byte) frame {
	return frame{noRef, noRef, topicPrefix + string(c), event, payload}
}

// encodeStatus is the fanout.Encoder for a status_update, preceded by a gap event if needed.
func encodeStatus(dst []byte, m *fanout.Message, _ string, variant uint8) []byte {
	f := format(variant)
	return f.appendStatus(f.appendGap(dst, m), cursor.Stored{ID: cursor.Of(m), Subject: m.Subject, Data: m.Data})
}

// appendGap appends a gap event if retention has removed statuses before m.
func (f format) appendGap(dst []byte, m *fanout.Message) []byte {
	first := m.Header.Get(status.HeaderTruncated)
	if first == "" {
		return dst
	}
	c, _ := status.ConversationOf(m.Subject)
	return f.append(dst, gapEvent(c, first))
}

// gapEvent returns a gap event with the first sequence that is still stored.
func gapEvent(c status.ConversationID, first string) frame {
	return broadcast(c, "gap", []byte(`{"first_seq":`+first+`}`))
}

// appendStatus appends a status_update. It skips a payload that is not a JSON object, which
// would make the client throw or disconnect. The broadcaster never stores such payloads.
func (f format) appendStatus(dst []byte, st cursor.Stored) []byte {
	c, category, err := status.ParseSubject(st.Subject)
	if err != nil {
		return dst
	}
	fields, err := strictjson.Read(st.Data)
	if errors.Is(err, strictjson.ErrDuplicateField) { // for duplicate fields the last one wins, as in JSON.parse
		err = json.Unmarshal(st.Data, &fields)
	}
	if err != nil {
		return dst
	}
	fields["category"], fields["event_id"] = marshal(category), marshal(string(st.ID.Append(nil)))
	if metadata := fields["metadata"]; metadata == nil || string(metadata) == "null" {
		fields["metadata"] = json.RawMessage("{}")
	}
	payload := make([]byte, 0, len(st.Data)+128)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		payload = append(append(append(append(payload, ','), marshal(name)...), ':'), fields[name]...)
	}
	payload[0] = '{'
	return f.append(dst, broadcast(c, "status_update", append(payload, '}')))
}
