package admin

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// CreateRequest asks for a new conversation.
type CreateRequest struct {
	ID         status.ConversationID `json:"id"`
	Owner      status.UserID         `json:"owner"`
	Members    []status.UserID       `json:"members,omitempty"`
	Categories []status.Category     `json:"categories,omitempty"` // in addition to the default categories
	Title      string                `json:"title,omitempty"`      // cut to 512 bytes
}

// ShowRequest asks for one conversation.
type ShowRequest struct {
	ID status.ConversationID `json:"id"`
}

// MemberRequest adds or removes one member.
type MemberRequest struct {
	ID     status.ConversationID `json:"id"`
	Member status.UserID         `json:"member"`
}

// CategoryRequest adds or retires one category.
type CategoryRequest struct {
	ID       status.ConversationID `json:"id"`
	Category status.Category       `json:"category"`
}

// ConversationResponse is the reply to requests that create, show or change a conversation.
type ConversationResponse struct {
	Conversation directory.Conversation `json:"conversation"`
	// Subscribers summarizes the current subscribers. Only conversation.show sets it.
	Subscribers *session.Usage `json:"subscribers,omitempty"`
	// Silent lists the nodes that did not reply. Their subscribers are not counted.
	Silent []string `json:"silent,omitempty"`
	// Warnings reports that the conversation has more categories than a wildcard may cover.
	Warnings []string `json:"warnings,omitempty"`
}

// SessionsRequest asks for one page of sessions.
type SessionsRequest struct {
	User status.UserID `json:"user,omitempty"` // empty means all users
	// After maps each node to its highest session number on the previous pages.
	After map[string]uint64 `json:"after,omitempty"`
	Limit int               `json:"limit,omitempty"` // at most 1,000, which is the default
}

// SessionsResponse is one page of sessions. It may be shorter than the limit even if More is
// true.
type SessionsResponse struct {
	Sessions []session.Info `json:"sessions"` // ordered by node and number
	More     bool           `json:"more,omitempty"`
	Silent   []string       `json:"silent,omitempty"` // nodes that did not reply
}

// NodesResponse lists all known nodes.
type NodesResponse struct {
	Nodes []clusteradmin.Member `json:"nodes"`
}

// KickRequest ends the sessions of a user.
type KickRequest struct {
	User status.UserID `json:"user"`
	// Reason is sent to the clients in the close frame, and is limited to MaxReasonBytes. The
	// default is "connection ended by an operator: reconnect".
	Reason string `json:"reason,omitempty"`
}

// KickResponse reports how many sessions were closed.
type KickResponse struct {
	User   status.UserID `json:"user"`
	Kicked int           `json:"kicked"`
	// Silent lists the nodes that did not reply. The user's sessions on them may still be open.
	Silent []string `json:"silent,omitempty"`
}

// DeleteRequest asks to delete a conversation and its statuses.
type DeleteRequest struct {
	ID status.ConversationID `json:"id"`
}

// DeleteResponse reports how many statuses were purged with the conversation.
type DeleteResponse struct {
	ID     status.ConversationID `json:"id"`
	Purged uint64                `json:"purged"`
}

// ListRequest requests one page of conversations, ordered by id.
type ListRequest struct {
	Owner status.UserID         `json:"owner,omitempty"` // empty means all owners
	After status.ConversationID `json:"after,omitempty"` // last id on the previous page
	Limit int                   `json:"limit,omitempty"` // at most 1,000, which is the default
}

// ListResponse is one page of conversations. It may be shorter than the limit even if More is
// true.
type ListResponse struct {
	Conversations []directory.Conversation `json:"conversations"`
	More          bool                     `json:"more,omitempty"`
}

// ImportResponse summarizes an import. Empty lines are skipped, but count toward line numbers.
type ImportResponse struct {
	Lines     int         `json:"lines"` // including empty lines
	Created   int         `json:"created"`
	Updated   int         `json:"updated"`
	Unchanged int         `json:"unchanged"`
	Failed    int         `json:"failed"`
	Errors    []LineError `json:"errors,omitempty"` // the first maxLineErrors of a request
	// Warnings report, for example, a repeated id, or more categories than a wildcard may cover.
	Warnings []string `json:"warnings,omitempty"`
}

// LineError is the import error for one line.
type LineError struct {
	Line int           `json:"line"` // 1-based
	Err  *status.Error `json:"error"`
}

// Error implements error.
func (e LineError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Err.Description) }

// Unwrap returns the underlying error.
func (e LineError) Unwrap() error { return e.Err }

// parse decodes one JSON object into v. Empty data is treated as an empty object. Errors match
// ErrBadRequest.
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
		return ErrBadRequest.Withf("invalid request: %s%v: write it as UTF-8", at, encodingErr)
	}
	if err := checkShape(data, v); err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(quoteIDs(data)))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return ErrBadRequest.Withf("invalid request: %s", describeJSONError(err))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return ErrBadRequest.Withf("invalid request: unexpected data after the JSON object")
	}
	return nil
}

// maxRequestValues is far above the members and categories of a valid request.
const maxRequestValues = 50_000

// checkShape refuses a request for v that would take much more memory than its text. The error has
// the code that a list of that length gets after decoding.
func checkShape(data []byte, v any) error {
	shape := strictjson.ShapeOf(data)
	tooLong := ErrBadRequest
	switch v.(type) {
	case *CreateRequest, *putRequest, *importLine:
		tooLong = ErrInvalid
	case *CreateKeyRequest:
		tooLong = ErrKeyInvalid
	}
	switch {
	case shape.Kind != '{': // the decoder skips it
	case shape.Entries > strictjson.MaxRequestFields:
		return ErrBadRequest.Withf("invalid request: %v", strictjson.ErrTooManyFields)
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
