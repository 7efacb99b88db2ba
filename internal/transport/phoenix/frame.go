package phoenix

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// serializer is a version of the Phoenix frame format.
type serializer uint8

const (
	v2 serializer = iota // [join_ref, ref, topic, event, payload]
	v1                   // {"topic", "event", "payload", "ref"}
)

// ref is a client's reference as JSON text, so that it is echoed unchanged.
type ref string

const noRef ref = "null"

// maxNameBytes bounds a ref, topic or event, as the binary format does.
const maxNameBytes = 255

// frame is a message in either direction.
type frame struct {
	joinRef, ref ref
	topic, event string
	payload      []byte // JSON; nil for the data of a binary message
}

var (
	errNotArray  = errors.New("message must be [join_ref, ref, topic, event, payload]")
	errNotObject = errors.New("message must be an object with topic, event, payload and ref, or vsn must be 2.0.0")
	errRef       = fmt.Errorf("a ref must be null, or a string or number of at most %d bytes", maxNameBytes)
	errName      = fmt.Errorf("topic and event must be strings of at most %d bytes", maxNameBytes)
	errBinary    = errors.New("binary message is not a push of serializer V2")
)

// parse decodes a client's message. The result does not refer to data. V1 is JSON in text and
// binary frames alike.
func (z serializer) parse(data []byte, isText bool) (frame, error) {
	switch {
	case !isText && z == v2:
		return parseBinary(data)
	case z == v2:
		var all []json.RawMessage
		if !utf8.Valid(data) || strictjson.ShapeOf(data).Entries != 5 || json.Unmarshal(data, &all) != nil || len(all) != 5 {
			return frame{}, errNotArray
		}
		return newFrame(all[0], all[1], all[2], all[3], all[4])
	}
	o, err := strictjson.ReadRequest(data)
	if err != nil || o["ref"] == nil || o["payload"] == nil {
		return frame{}, errNotObject
	}
	return newFrame(o["join_ref"], o["ref"], o["topic"], o["event"], bytes.Clone(o["payload"]))
}

func newFrame(joinRef, ownRef, topic, event, payload json.RawMessage) (frame, error) {
	f := frame{payload: payload}
	var ok1, ok2 bool
	f.joinRef, ok1 = parseRef(joinRef)
	f.ref, ok2 = parseRef(ownRef)
	if !ok1 || !ok2 {
		return frame{}, errRef
	}
	f.topic, ok1 = strictjson.Text(topic)
	f.event, ok2 = strictjson.Text(event)
	if !ok1 || !ok2 || max(len(f.topic), len(f.event)) > maxNameBytes {
		return frame{}, errName
	}
	return f, nil
}

func parseRef(raw json.RawMessage) (ref, bool) {
	if len(raw) == 0 {
		return noRef, true
	}
	c := raw[0]
	isNumber := c == '-' || (c >= '0' && c <= '9')
	return ref(raw), len(raw) <= maxNameBytes && (c == '"' || c == 'n' || isNumber)
}

// parseBinary reads the header of a binary push, so that it can get an error reply: a zero
// byte, the lengths of join_ref, ref, topic and event, and those four strings.
func parseBinary(data []byte) (frame, error) {
	var fields [4]json.RawMessage
	if len(data) <= len(fields) || data[0] != 0 {
		return frame{}, errBinary
	}
	rest := data[1+len(fields):]
	for i := range fields {
		n := int(data[1+i])
		if n > len(rest) || !utf8.Valid(rest[:n]) {
			return frame{}, errBinary
		}
		if n > 0 {
			fields[i] = marshal(string(rest[:n]))
		}
		rest = rest[n:]
	}
	return newFrame(fields[0], fields[1], fields[2], fields[3], nil)
}

// append encodes a server message.
func (z serializer) append(dst []byte, f frame) []byte {
	if z == v1 {
		return fmt.Appendf(dst, `{"topic":%s,"event":%s,"payload":%s,"ref":%s}`, marshal(f.topic), marshal(f.event), f.payload, f.ref)
	}
	return fmt.Appendf(dst, `[%s,%s,%s,%s,%s]`, f.joinRef, f.ref, marshal(f.topic), marshal(f.event), f.payload)
}

// marshal encodes one of this package's own values as JSON, and panics on failure.
func marshal(v any) []byte {
	b, err := strictjson.Encode(v)
	if err != nil {
		panic("phoenix: " + err.Error())
	}
	return b
}
