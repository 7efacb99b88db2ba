package adminservice

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
)

// parse decodes one JSON object into v. Empty data is treated as an empty object. Errors match
// admin.ErrBadRequest.
func parse(data []byte, v any) error {
	data = bytes.TrimPrefix(data, []byte(textenc.BOM))
	if trimmed := bytes.TrimSpace(data); len(trimmed) == 0 || strictjson.IsEmptyList(trimmed) {
		return nil
	}
	if encodingErr := textenc.Check(data); encodingErr != nil {
		// encoding/json would silently replace invalid UTF-8 with U+FFFD.
		at := ""
		if encodingErr.Line > 1 {
			at = fmt.Sprintf("line %d, ", encodingErr.Line)
		}
		return admin.ErrBadRequest.Withf("invalid request: %s%v: write it as UTF-8", at, encodingErr)
	}
	if err := checkShape(data, v); err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(quoteIDs(data)))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return admin.ErrBadRequest.Withf("invalid request: %s", describeJSONError(err))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return admin.ErrBadRequest.Withf("invalid request: unexpected data after the JSON object")
	}
	return nil
}

// maxRequestValues is far above the members and categories of a valid request.
const maxRequestValues = 50_000

// checkShape refuses a request for v that would take much more memory than its text. The error has
// the code that a list of that length gets after decoding.
func checkShape(data []byte, v any) error {
	shape := strictjson.ShapeOf(data)
	tooLong := admin.ErrBadRequest
	switch v.(type) {
	case *admin.CreateRequest, *putRequest, *importLine:
		tooLong = admin.ErrInvalid
	case *admin.CreateKeyRequest:
		tooLong = admin.ErrKeyInvalid
	}
	switch {
	case shape.Kind != '{': // the decoder skips it
	case shape.Entries > strictjson.MaxRequestFields:
		return admin.ErrBadRequest.Withf("invalid request: %v", strictjson.ErrTooManyFields)
	case shape.Values > maxRequestValues:
		return tooLong.Withf("the request lists %d values, which is too many", shape.Values)
	}
	return nil
}

// idFields are the fields of requests that accept an integer for a string.
var idFields = []string{"id", "owner", "member", "members", "user", "conversation", "conversations", "run", "jti"}

// quoteIDs returns a request with its numeric ids as strings.
func quoteIDs(data []byte) []byte {
	fields, err := strictjson.Read(data)
	changed := false
	for _, name := range idFields {
		if raw := fields[name]; raw != nil {
			fields[name] = strictjson.QuoteIntegers(raw)
			changed = changed || !bytes.Equal(raw, fields[name])
		}
	}
	if err != nil || !changed {
		return data
	}
	quoted, _ := strictjson.WithFields([]byte("{}"), fields) // the names were decoded from JSON
	return quoted
}

// describeJSONError rewords an encoding/json error for the author of the JSON.
func describeJSONError(err error) string {
	var typeErr *json.UnmarshalTypeError
	switch {
	case errors.As(err, &typeErr) && typeErr.Field == "":
		return "it is not a JSON object"
	case errors.As(err, &typeErr):
		return fmt.Sprintf("field %q cannot be a JSON %s", typeErr.Field, typeErr.Value)
	case errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF):
		return "unexpected end of JSON"
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}
