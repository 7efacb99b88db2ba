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

// How a JSON object cannot be read.
var (
	ErrNotObject      = errors.New("not a single JSON object in UTF-8")
	ErrDuplicateField = errors.New("duplicate field name")
)

// Read reads one JSON object into its fields, each as it is written: they are parts of
// data. Objects inside are not looked into.
func Read(data []byte) (map[string]json.RawMessage, error) {
	// encoding/json would read bytes that are no UTF-8 as U+FFFD.
	if !utf8.Valid(data) {
		return nil, ErrNotObject
	}
	return read(data, func(string) bool { return true })
}

// Select is Read for the named fields only. A field that is null is left out. The other
// fields may be repeated, and need not be UTF-8.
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
		rest = skipSpace(skipSpace(rest[n:])[1:]) // the colon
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

// skipSpace leaves out the white space that JSON knows (RFC 8259, section 2).
func skipSpace(data []byte) []byte { return bytes.TrimLeft(data, " \t\r\n") }

// valueBytes is how long the value is that data begins with, which is valid JSON.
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
			if depth == 0 { // of what the value, a number or a word, stands in
				return i
			}
			if depth--; depth == 0 {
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

// Text reads a JSON string; ok is false for any other value.
func Text(raw json.RawMessage) (s string, ok bool) {
	if len(raw) == 0 || raw[0] != '"' {
		return "", false
	}
	if isUnescapedASCII(raw) {
		return string(raw[1 : len(raw)-1]), true
	}
	return s, json.Unmarshal(raw, &s) == nil
}

// isPlain is true for a string of printable ASCII, which means what it says.
func isUnescapedASCII(raw []byte) bool {
	last := len(raw) - 1
	for i, c := range raw {
		if quote := i == 0 || i == last; quote != (c == '"') || c < ' ' || c > '~' || c == '\\' {
			return false
		}
	}
	return last > 0
}

// List reads a JSON list into its values; ok is false for any other value.
func List(raw json.RawMessage) (all []json.RawMessage, ok bool) {
	if len(raw) == 0 || raw[0] != '[' {
		return nil, false
	}
	return all, json.Unmarshal(raw, &all) == nil
}

// Texts reads a list of JSON strings; ok is false for any other value.
func Texts(raw json.RawMessage) (all []string, ok bool) {
	list, ok := List(raw)
	if !ok {
		return nil, false
	}
	for _, item := range list {
		s, ok := Text(item)
		if !ok {
			return nil, false
		}
		all = append(all, s)
	}
	return all, true
}
