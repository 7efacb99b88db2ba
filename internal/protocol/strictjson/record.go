package strictjson

import (
	"bytes"
	"cmp"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/platform/textenc"
)

// ErrLetterCase means that a name differs from a known one only in letter case.
var ErrLetterCase = errors.New("field name has the wrong letter case")

// DecodeRecord decodes a stored record, or a message from another node, into the struct T.
// Unknown fields are ignored, because another version may have written them; order and white
// space do not matter. Input that two decoders could read differently is an error: a name that
// occurs twice, a known name in another letter case, and invalid UTF-8. Names in nested objects
// are not checked. The error may quote the data.
func DecodeRecord[T any](data []byte) (T, error) {
	var record T
	object := skipSpace(data)
	if !bytes.HasPrefix(object, []byte("{")) || !utf8.Valid(object) {
		return record, ErrNotObject
	}
	if err := jsonv2.Unmarshal(object, &record, onePass); err != nil {
		return record, err
	}
	return record, checkNames(object, fieldNames(reflect.TypeFor[T]()))
}

// onePass omits the validation with which encoding/json begins.
var onePass = jsonv2.JoinOptions(format, json.ReportErrorsWithLegacySemantics(false))

// checkNames checks the top level of a valid object. The decoder can only check all levels or none.
func checkNames(object []byte, known []string) error {
	seen := map[string]bool{}
	for quoted := range Entries(object) {
		text, _ := BorrowText(quoted) // a name is a string
		name := textenc.BorrowString(text)
		isKnown := func(k string) bool { return strings.EqualFold(k, name) }
		switch {
		case seen[name]:
			return ErrDuplicateField
		case !slices.Contains(known, name) && slices.ContainsFunc(known, isKnown):
			return ErrLetterCase
		}
		seen[name] = true
	}
	return nil
}

// Unknown returns the fields of a record that the struct T does not have, for WithFields.
// It returns nil if there are none, or if data is not a JSON object.
func Unknown[T any](data []byte) map[string]json.RawMessage {
	known := fieldNames(reflect.TypeFor[T]())
	fields, err := Read(data)
	if err != nil || known == nil {
		return nil
	}
	var unknown map[string]json.RawMessage
	for name, value := range fields {
		if slices.Contains(known, name) {
			continue
		}
		if unknown == nil {
			unknown = map[string]json.RawMessage{}
		}
		unknown[name] = bytes.Clone(value)
	}
	return unknown
}

// WithFields returns the encoded object with the fields appended, sorted by name.
// The object must not have these names already.
func WithFields(object []byte, fields map[string]json.RawMessage) ([]byte, error) {
	if len(fields) == 0 {
		return object, nil
	}
	open, ok := bytes.CutSuffix(object, []byte("}"))
	if !ok {
		return nil, ErrNotObject
	}
	out := bytes.Clone(open)
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		quoted, err := Encode(name)
		if err != nil {
			return nil, err
		}
		if len(out) > len("{") {
			out = append(out, ',')
		}
		out = append(append(append(out, quoted...), ':'), fields[name]...)
	}
	return append(out, '}'), nil
}

// namesByType caches fieldNames: a []string for each reflect.Type.
var namesByType sync.Map

// fieldNames returns the JSON names of a struct's fields, or nil for any other type.
func fieldNames(t reflect.Type) []string {
	if t.Kind() != reflect.Struct {
		return nil
	}
	if names, ok := namesByType.Load(t); ok {
		return names.([]string)
	}
	var names []string
	for _, f := range reflect.VisibleFields(t) {
		if tag := f.Tag.Get("json"); f.IsExported() && tag != "-" && (!f.Anonymous || tag != "") {
			name, _, _ := strings.Cut(tag, ",")
			names = append(names, cmp.Or(name, f.Name))
		}
	}
	namesByType.Store(t, names)
	return names
}
