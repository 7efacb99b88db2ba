package strictjson

import (
	"encoding/json"
	"errors"
	"iter"
)

// MaxRequestFields is more than the fields of any request.
const MaxRequestFields = 1000

// ErrTooManyFields means that an object has more than MaxRequestFields.
var ErrTooManyFields = errors.New("the object has too many fields")

// ReadRequest is Read for a request, whose map must not take much more memory than its text.
func ReadRequest(data []byte) (map[string]json.RawMessage, error) {
	if s := ShapeOf(data); s.Kind == '{' && s.Entries > MaxRequestFields {
		return nil, ErrTooManyFields
	}
	return Read(data)
}

// Shape describes a JSON text without decoding it. A decoded value takes up to 50 times the memory
// of its text, so a limit on the text's size is not enough. The zero value is ready for Scan. For
// invalid JSON, the counts are at least those that a decoder finds before the error.
type Shape struct {
	Kind    byte // the first [ or {; 0 if there is none
	Entries int  // elements or fields of that array or object
	Values  int  // elements and fields at all levels
	Depth   int  // of the deepest array or object

	depth                    int
	inString, escaped, fresh bool // fresh: nothing has followed the last bracket or comma
}

// ShapeOf returns the shape of a whole text.
func ShapeOf(data []byte) (s Shape) {
	s.Scan(data)
	return s
}

// Scan adds the next piece of the text.
func (s *Shape) Scan(piece []byte) {
	for _, c := range piece {
		switch {
		case s.escaped:
			s.escaped = false
		case s.inString:
			s.escaped = c == '\\'
			s.inString = c != '"'
		case c == ' ' || c == '\t' || c == '\r' || c == '\n':
		case c == ',':
			s.fresh = true
		case c == ']' || c == '}':
			s.depth--
			s.fresh = false
		default:
			s.scanValue(c)
		}
	}
}

func (s *Shape) scanValue(c byte) {
	if s.fresh {
		s.Values++
		if s.depth == 1 {
			s.Entries++
		}
	}
	s.inString = c == '"'
	s.fresh = c == '[' || c == '{'
	if s.fresh {
		s.depth++
		s.Depth = max(s.Depth, s.depth)
		if s.Kind == 0 {
			s.Kind = c
		}
	}
}

// Entries yields the elements of an array, or the fields of an object, which must be valid JSON.
// name is a JSON string, or nil for an element. Both alias raw.
func Entries(raw json.RawMessage) iter.Seq2[json.RawMessage, json.RawMessage] {
	return func(yield func(name, value json.RawMessage) bool) {
		for rest := skipSpace(raw[1:]); rest[0] != ']' && rest[0] != '}'; {
			var name json.RawMessage
			if raw[0] == '{' {
				n := valueLen(rest)
				name = rest[:n:n]
				rest = skipSpace(skipSpace(rest[n:])[1:]) // skip the colon
			}
			n := valueLen(rest)
			if !yield(name, rest[:n:n]) {
				return
			}
			if rest = skipSpace(rest[n:]); rest[0] == ',' {
				rest = skipSpace(rest[1:])
			}
		}
	}
}

// IsList reports whether raw is a valid JSON array.
func IsList(raw json.RawMessage) bool { return len(raw) > 0 && raw[0] == '[' && json.Valid(raw) }
