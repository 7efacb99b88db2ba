package httpapi

import (
	"encoding/base64"
	"encoding/json"

	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// cursor is a position in a list. Clients get it as the base64url text next_cursor, and send it
// back as the parameter cursor.
type cursor[T any] struct {
	List  string `json:"list"`
	After T      `json:"after"`
}

// EncodeCursor returns the next_cursor for a position in the named list.
func EncodeCursor[T any](list string, after T) (string, error) {
	data, err := json.Marshal(cursor[T]{list, after})
	return base64.RawURLEncoding.EncodeToString(data), err
}

// DecodeCursor returns the position in the parameter cursor, or the zero value if that is absent.
func DecodeCursor[T any](list string, q Query) (T, error) {
	var c cursor[T]
	if q["cursor"] == "" {
		return c.After, nil
	}
	data, err := base64.RawURLEncoding.DecodeString(q["cursor"])
	if err != nil || json.Unmarshal(data, &c) != nil || c.List != list {
		return c.After, status.ErrBadRequest.Withf("parameter cursor is not a next_cursor of this list")
	}
	return c.After, nil
}

// WithNextCursor adds next_cursor to a page from a service that calls its cursor "next". The
// manual shows both names.
func WithNextCursor(page []byte) ([]byte, error) {
	fields, err := strictjson.Select(page, "next")
	if err != nil || fields["next"] == nil {
		return page, err
	}
	return strictjson.WithFields(page, map[string]json.RawMessage{"next_cursor": fields["next"]})
}
