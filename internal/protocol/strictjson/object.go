// Package strictjson parses untrusted JSON objects strictly: names are case-sensitive and
// unique, and values must have the requested type. encoding/json alone accepts Sub for
// sub, duplicate names (the last wins) and invalid UTF-8.
package strictjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"unicode/utf8"
)

// Errors for invalid objects.
var (
	ErrNotObject      = errors.New("not a single JSON object in UTF-8")
	ErrDuplicateField = errors.New("duplicate field name")
)

// Read splits one JSON object into its raw fields, which alias data. It does not check the
// names in nested objects.
func Read(data []byte) (map[string]json.RawMessage, error) {
	// encoding/json would replace invalid UTF-8 with U+FFFD.
	if !utf8.Valid(data) {
		return nil, ErrNotObject
	}
	return read(data, func(string) bool { return true })
}

// Select is like Read, but returns only the named fields, and omits those that are null. The
// other fields may be repeated, and need not be UTF-8.
func Select(data []byte, names ...string) (map[string]json.RawMessage, error) {
	fields, err := read(data, func(name string) bool { return slices.Contains(names, name) })
	for name, value := range fields {
		if !utf8.Valid(value) {
			return nil, ErrNotObject
		}
		if string(value) == "null" {
			delete(fields, name)
		}
	}
	return fields, err
}

func read(data []byte, wanted func(name string) bool) (map[string]json.RawMessage, error) {
	if !json.Valid(data) {
		return nil, ErrNotObject
	}
	rest := skipSpace(data)
	if rest[0] != '{' {
		return nil, ErrNotObject
	}
	fields := map[string]json.RawMessage{}
	for rest = skipSpace(rest[1:]); rest[0] != '}'; {
		n := valueLen(rest)
		name, ok := Text(json.RawMessage(rest[:n]))
		if !ok {
			return nil, ErrNotObject
		}
		rest = skipSpace(skipSpace(rest[n:])[1:]) // skip the colon
		if _, duplicate := fields[name]; duplicate {
			return nil, ErrDuplicateField
		}
		n = valueLen(rest)
		if wanted(name) {
			fields[name] = json.RawMessage(rest[:n:n])
		}
		if rest = skipSpace(rest[n:]); rest[0] == ',' {
			rest = skipSpace(rest[1:])
		}
	}
	return fields, nil
}

// skipSpace skips leading JSON white space (RFC 8259, section 2).
func skipSpace(data []byte) []byte { return bytes.TrimLeft(data, " \t\r\n") }

// valueLen returns the length of the value at the start of data, which must be valid JSON.
func valueLen(data []byte) int {
	depth := 0
	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '"':
			for i++; data[i] != '"'; i++ {
				if data[i] == '\\' {
					i++
				}
			}
			if depth == 0 {
				return i + 1
			}
		case '{', '[':
			depth++
		case '}', ']':
			if depth == 0 { // end of the container around a number or literal
				return i
			}
			depth--
			if depth == 0 {
				return i + 1
			}
		case ',', ' ', '\t', '\r', '\n':
			if depth == 0 {
				return i
			}
		}
	}
	return len(data)
}

// Text decodes a JSON string. ok is false for any other value.
func Text(raw json.RawMessage) (s string, ok bool) {
	if len(raw) == 0 || raw[0] != '"' {
		return "", false
	}
	if isUnescapedASCII(raw) {
		return string(raw[1 : len(raw)-1]), true
	}
	var decoded string // unlike the result, it is allocated only here
	ok = json.Unmarshal(raw, &decoded) == nil
	return decoded, ok
}

// isUnescapedASCII reports whether raw is a JSON string of printable ASCII without escapes.
func isUnescapedASCII(raw []byte) bool {
	last := len(raw) - 1
	for i, c := range raw {
		if quote := i == 0 || i == last; quote != (c == '"') || c < ' ' || c > '~' || c == '\\' {
			return false
		}
	}
	return last > 0
}

// List splits a JSON array into its raw values. ok is false for any other value.
func List(raw json.RawMessage) (all []json.RawMessage, ok bool) {
	if len(raw) == 0 || raw[0] != '[' {
		return nil, false
	}
	return all, json.Unmarshal(raw, &all) == nil
}

// Texts decodes a JSON array of strings. ok is false for any other value.
func Texts(raw json.RawMessage) (all []string, ok bool) {
	if !IsList(raw) {
		return nil, false
	}
	for _, item := range Entries(raw) {
		s, ok := Text(item)
		if !ok {
			return nil, false
		}
		all = append(all, s)
	}
	return all, true
}
