package status

import (
	"bytes"
	"encoding/json"
	"strconv"
	"unicode/utf8"
)

// field identifies a top-level field that Statuswire interprets.
type field int

const (
	fieldCategory field = iota
	fieldText
	fieldMetadata
	fieldTimestamp
	fieldPriority
	fieldID
	numFields
)

var fieldNames = [numFields]string{"category", "text", "metadata", "timestamp", "priority", "id"}

// envelope holds the locations of the known fields in a payload.
type envelope struct {
	body   int // offset just after the opening brace
	fields [numFields]span
	run    RunFields // incomplete: see RunFields.of
}

// value returns the raw JSON of a field, or nil if it is absent.
func (e *envelope) value(data []byte, f field) []byte {
	if v := e.fields[f]; v.end > 0 {
		return data[v.start:v.end]
	}
	return nil
}

// WellFormed reports whether data has the syntax of a status: one JSON object in UTF-8, at
// most MaxDepth levels deep, with no known field repeated. Such data, which includes every
// result of Normalize, can be embedded in other JSON as is. Field values are not validated.
func WellFormed(data []byte) bool {
	_, statusErr := parseEnvelope(data)
	return statusErr == nil
}

// parseEnvelope validates the syntax of the whole payload and locates the known fields. It does
// not validate their values.
func parseEnvelope(data []byte) (envelope, *Error) {
	var env envelope
	if !utf8.Valid(data) {
		return env, ErrNotUTF8.Withf("payload is not valid UTF-8 at byte %d: encode it as UTF-8", invalidUTF8At(data))
	}
	s := scanner{data: data}
	s.skipSpace()
	if s.pos == len(data) {
		return env, ErrNotJSON.Withf(`payload is empty: send at least {"text":"…"}`)
	}
	if data[s.pos] != '{' {
		start := s.pos
		if err := s.value(1); err != nil {
			return env, err
		}
		return env, ErrNotObject.Withf(`payload is %s, not a JSON object: send at least {"text":"…"}`, describeType(data[start:]))
	}
	env.body = s.pos + 1
	err := s.object(1, func(key, value span) *Error {
		var buf nameBuffer
		name := buf.decode(data[key.start:key.end])
		env.run.note(name, data[value.start:value.end])
		f, known := knownField(name)
		if !known {
			return nil
		}
		if env.fields[f].end > 0 {
			return ErrDuplicateField.Withf("field %q appears more than once: write it once", fieldNames[f])
		}
		env.fields[f] = value
		return nil
	})
	if err != nil {
		return env, err
	}
	s.skipSpace()
	if s.pos < len(data) {
		return env, s.unexpected("nothing after the object")
	}
	return env, nil
}

// nameBuffer has room for the name of every field that Statuswire interprets.
type nameBuffer [len("timestamp")]byte

// decode returns the name in a raw key, which includes its quotes and may contain escapes. It may
// return nil for a name that Statuswire does not interpret.
func (b *nameBuffer) decode(key []byte) []byte {
	name := key[1 : len(key)-1]
	if bytes.IndexByte(name, '\\') >= 0 {
		name, _ = unescapeASCII(b[:0], name)
	}
	return name
}

func knownField(name []byte) (field, bool) {
	for f, known := range fieldNames {
		if string(name) == known {
			return field(f), true
		}
	}
	return 0, false
}

// unescapeASCII decodes the content of a valid JSON string into dst. It returns false if dst is
// full, or on an escape that no known field name can contain.
func unescapeASCII(dst, raw []byte) ([]byte, bool) {
	for i := 0; i < len(raw); i++ {
		c := raw[i]
		if c == '\\' {
			if raw[i+1] != 'u' {
				return nil, false
			}
			code, err := strconv.ParseUint(string(raw[i+2:i+6]), 16, 16)
			if err != nil || code >= utf8.RuneSelf {
				return nil, false
			}
			c = byte(code)
			i += len(`u0074`)
		}
		if len(dst) == cap(dst) {
			return nil, false
		}
		dst = append(dst, c)
	}
	return dst, true
}

// unquote decodes a JSON string that is known to be valid.
func unquote(raw []byte) string {
	if bytes.IndexByte(raw, '\\') < 0 {
		return string(raw[1 : len(raw)-1])
	}
	var s string
	if err := json.Unmarshal(raw, &s); err != nil {
		return ""
	}
	return s
}

func invalidUTF8At(data []byte) int {
	for i := 0; i < len(data); {
		r, size := utf8.DecodeRune(data[i:])
		if r == utf8.RuneError && size <= 1 {
			return i
		}
		i += size
	}
	return len(data)
}
