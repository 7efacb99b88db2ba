package status

import (
	"bytes"
	"slices"
	"time"
	"unicode/utf8"
)

// Normalized is a validated payload that is ready to be stored.
type Normalized struct {
	// Data is the payload with missing fields filled in. It shares the publisher's bytes if
	// nothing had to change.
	Data []byte
	// ID and Priority are copied from the message, and are empty if it has none.
	ID       string
	Priority Priority
}

// Normalize validates a payload for category cat and fills in missing fields:
//
//   - the payload is one JSON object in valid UTF-8, within MaxMessageBytes and MaxDepth,
//     and repeats none of the fields below;
//   - "text" is a string, which may be empty, null or missing only in a run's delta;
//   - "category" equals cat, which is also its default;
//   - "timestamp" is RFC 3339 (see ParseTime), is converted to UTC, and defaults to now;
//   - "metadata" is an object, "priority" a known Priority, and "id" 1 to MaxIDBytes
//     printable ASCII characters or an integer; all three are optional.
//
// Except for "text", a field above that is null is removed and treated as missing, as is a
// "metadata" of []. A byte order mark is removed too. Other fields pass through byte for byte.
// payload is not modified, and the caller must not modify it while the result is in use. The
// error is an *Error.
func Normalize(payload []byte, cat Category, now time.Time) (Normalized, error) {
	var n Normalizer
	data, err := n.Payload(payload, cat, now)
	if err != nil {
		return Normalized{}, err
	}
	return Normalized{Data: data, ID: string(n.id), Priority: n.priority}, nil
}

// Normalizer does the work of Normalize and NormalizeHeader in buffers that it reuses, so that
// an ordinary status needs no allocation. Its results share those buffers and the arguments'
// bytes, and are valid until the next call of Payload. The zero value is ready to use. It is
// not safe for concurrent use.
type Normalizer struct {
	id       []byte // id of the last payload
	priority Priority
	parsed   []byte // the last payload, before its missing fields were filled in
	run      RunFields

	data, text  []byte
	own, fields []HeaderField
}

// Payload is like Normalize, and returns the payload to store.
func (n *Normalizer) Payload(payload []byte, cat Category, now time.Time) ([]byte, error) {
	n.id = nil
	n.priority = ""
	n.run = RunFields{}
	if len(payload) > MaxMessageBytes {
		return nil, ErrTooLarge.Withf("status has %d bytes, at most %d are allowed: shorten it", len(payload), MaxMessageBytes)
	}
	payload, env, statusErr := parsePublished(payload)
	if statusErr == nil {
		if statusErr = env.checkText(payload); statusErr != nil {
			if delta, ok := asEmptyDelta(payload, env); ok {
				payload = delta
				env, statusErr = parseEnvelope(payload)
			}
		}
	}
	if statusErr == nil {
		statusErr = env.checkCategory(payload, cat)
	}
	if statusErr == nil {
		statusErr = env.checkMetadata(payload)
	}
	if statusErr == nil {
		n.priority, statusErr = env.priority(payload)
	}
	if statusErr == nil {
		n.id, statusErr = env.id(payload)
	}
	var inUTC []byte
	if statusErr == nil {
		inUTC, statusErr = env.timestamp(payload)
	}
	if statusErr != nil {
		return nil, statusErr
	}
	n.parsed = payload
	n.run = env.run
	if inUTC == nil && env.value(payload, fieldCategory) != nil && env.value(payload, fieldTimestamp) != nil {
		return payload, nil
	}
	n.data = env.fill(n.data[:0], payload, cat, now, inUTC)
	return n.data, nil
}

func (e *envelope) checkText(payload []byte) *Error {
	raw := e.value(payload, fieldText)
	switch {
	case raw == nil:
		return ErrNoText.Withf(`text is missing: put what happened into "text"`)
	case raw[0] != '"':
		return ErrBadText.Withf("text is %s: make it a string", describeType(raw))
	case len(raw) == len(`""`):
		return ErrNoText.Withf(`text is empty: put what happened into "text"`)
	}
	return nil
}

func (e *envelope) checkCategory(payload []byte, cat Category) *Error {
	raw := e.value(payload, fieldCategory)
	if raw == nil {
		return nil
	}
	if raw[0] != '"' {
		return ErrCategoryMismatch.Withf("category is %s, the subject says %q: omit it or use the subject's", describeType(raw), cat)
	}
	if content := raw[1 : len(raw)-1]; string(content) == string(cat) {
		return nil
	}
	if got := unquote(raw); got != string(cat) {
		return ErrCategoryMismatch.Withf("category is %s, the subject says %q: omit it or use the subject's", Quote(got), cat)
	}
	return nil
}

func (e *envelope) checkMetadata(payload []byte) *Error {
	if raw := e.value(payload, fieldMetadata); raw != nil && raw[0] != '{' {
		return ErrBadMetadata.Withf("metadata is %s: make it an object or leave it out", describeType(raw))
	}
	return nil
}

func (e *envelope) priority(payload []byte) (Priority, *Error) {
	raw := e.value(payload, fieldPriority)
	if raw == nil {
		return "", nil
	}
	if raw[0] != '"' {
		return "", ErrBadPriority.Withf("priority is %s: use low, normal, high or urgent, or leave it out", describeType(raw))
	}
	text := unquoteBytes(raw)
	for _, p := range [...]Priority{PriorityLow, PriorityNormal, PriorityHigh, PriorityUrgent} {
		if string(text) == string(p) {
			return p, nil
		}
	}
	return "", ErrBadPriority.Withf("priority is %s: use low, normal, high or urgent, or leave it out", Quote(string(text)))
}

// unquoteBytes is like unquote, but copies only if the string has escapes.
func unquoteBytes(raw []byte) []byte {
	if bytes.IndexByte(raw, '\\') < 0 {
		return raw[1 : len(raw)-1]
	}
	return []byte(unquote(raw))
}

func (e *envelope) id(payload []byte) ([]byte, *Error) {
	raw := e.value(payload, fieldID)
	if raw == nil {
		return nil, nil
	}
	if raw[0] != '"' {
		return nil, ErrBadID.Withf("id is %s: make it a string or leave it out", describeType(raw))
	}
	id := unquoteBytes(raw)
	if err := checkID("id", id); err != nil {
		return nil, err
	}
	return id, nil
}

// checkID validates a message id. source names its origin in the error.
func checkID(source string, id []byte) *Error {
	switch {
	case len(id) == 0:
		return ErrBadID.Withf("%s is empty: use 1 to %d printable ASCII characters", source, MaxIDBytes)
	case len(id) > MaxIDBytes:
		return ErrBadID.Withf("%s has %d bytes, at most %d are allowed", source, len(id), MaxIDBytes)
	case len(bytes.TrimSpace(id)) != len(id):
		return ErrBadID.Withf("%s %s begins or ends with a space: remove the space", source, Quote(string(id)))
	}
	for i, c := range id {
		if c < ' ' || c > '~' {
			r, _ := utf8.DecodeRune(id[i:])
			return ErrBadID.Withf("%s %s has the character %q: use printable ASCII characters", source, Quote(string(id)), r)
		}
	}
	return nil
}

// fill appends the payload to out, with the missing fields inserted at the start of the object.
// If inUTC is not nil, it replaces the timestamp.
func (e *envelope) fill(out, payload []byte, cat Category, now time.Time, inUTC []byte) []byte {
	noCategory := e.value(payload, fieldCategory) == nil
	noTimestamp := e.value(payload, fieldTimestamp) == nil
	const maxAdded = len(`"category":"","timestamp":"",`) + MaxCategoryBytes + len(timestampLayout)
	out = slices.Grow(out, len(payload)+maxAdded)
	out = append(out, payload[:e.body]...)
	// The object has at least the field "text", so each inserted field needs a trailing comma.
	if noCategory {
		out = append(out, `"category":"`...)
		out = append(out, cat...)
		out = append(out, `",`...)
	}
	if noTimestamp {
		out = append(out, `"timestamp":"`...)
		out = now.UTC().AppendFormat(out, timestampLayout)
		out = append(out, `",`...)
	}
	if inUTC == nil {
		return append(out, payload[e.body:]...)
	}
	old := e.fields[fieldTimestamp]
	out = append(out, payload[e.body:old.start+1]...)
	out = append(out, inUTC...)
	return append(out, payload[old.end-1:]...)
}
