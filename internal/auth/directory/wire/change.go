package wire

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// ParseChange parses a change notification: {"conversation":"c1"}, {"user":"alice"}, both, or
// {} for everything. Ids may be numbers. On error it returns the empty Change, so that the
// caller rechecks everything.
func ParseChange(data []byte) (directory.Change, error) {
	fields, err := readObject(data)
	if err != nil {
		return directory.Change{}, fmt.Errorf(`the change (%d bytes) does not have the form {"conversation":"c1"}: %w`, len(data), err)
	}
	var c directory.Change
	for name, raw := range fields {
		id, err := readID(raw)
		switch {
		case isNull(raw):
			continue
		case err != nil:
		case name == "conversation":
			c.Conversation, err = status.ParseConversationID(id)
		case name == "user":
			c.User, err = status.ParseUserID(id)
		default:
			err = errors.New("the known fields are conversation and user")
		}
		if err != nil {
			return directory.Change{}, fmt.Errorf("the change has a bad field: %w", err)
		}
	}
	return c, nil
}

// readID parses an id given as a string or a number. A number keeps its literal form.
func readID(raw json.RawMessage) (string, error) {
	if s, ok := strictjson.Text(raw); ok {
		return s, nil
	}
	var n json.Number
	if json.Unmarshal(raw, &n) != nil || n == "" {
		return "", errors.New("an id must be a string or a number")
	}
	return n.String(), nil
}
