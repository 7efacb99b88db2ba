package wire

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// MaxReplyBytes is the maximum size of a reply. A longer one is rejected, so callers can stop
// reading at this limit.
const MaxReplyBytes = 1 << 20

// ParseReply parses the reply to a query: {"allowed":true}. The optional "ttl" is how long the
// reply may be cached ("30s" or a number of seconds; "0s" disables caching). The optional
// "categories" lists the custom categories for an existence query.
func ParseReply(data []byte) (directory.Reply, error) {
	fields, err := readReply(data, `{"allowed":true}`)
	if err != nil {
		return directory.Reply{}, err
	}
	var a directory.Reply
	allowed := false
	for name, raw := range fields {
		if isNull(raw) && name != "allowed" {
			continue
		}
		ok := false
		switch name {
		case "allowed":
			a.OK = string(raw) == "true"
			ok = string(raw) == "true" || string(raw) == "false"
			allowed = true
		case "ttl":
			a.TTL, ok = readTTL(raw)
		case "categories":
			a.Categories, ok = readCategories(raw)
		default:
			return directory.Reply{}, fmt.Errorf("the reply has the unknown field %s: use allowed, ttl and categories", status.Quote(name))
		}
		if !ok {
			return directory.Reply{}, fmt.Errorf(`%s cannot be read: write {"allowed":true,"ttl":"30s","categories":["render"]}`, name)
		}
	}
	if !allowed {
		return directory.Reply{}, errors.New("the reply lacks the boolean field allowed")
	}
	return a, nil
}

// ParseConversations parses the reply to a list request, {"conversations":["c1"]}, and returns
// up to limit ids. Ids may be numbers. Invalid conversation ids are skipped.
func ParseConversations(data []byte, limit int) ([]status.ConversationID, error) {
	fields, err := readReply(data, `{"conversations":["c1"]}`)
	if err != nil {
		return nil, err
	}
	if len(fields) == 1 && isNull(fields["conversations"]) { // Go encodes a nil slice as null
		return nil, nil
	}
	list := fields["conversations"]
	if !strictjson.IsList(list) || len(fields) != 1 {
		return nil, errors.New(`the reply must contain only the list conversations: {"conversations":["c1"]}`)
	}
	var ids []status.ConversationID
	for _, raw := range strictjson.Entries(list) {
		limit--
		if limit < 0 {
			break
		}
		name, err := readID(raw)
		if err != nil {
			return nil, fmt.Errorf("conversations cannot be read: %w", err)
		}
		if id, err := status.ParseConversationID(name); err == nil {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

func readReply(data []byte, example string) (map[string]json.RawMessage, error) {
	if len(data) > MaxReplyBytes {
		return nil, fmt.Errorf("the reply is longer than %d bytes", MaxReplyBytes)
	}
	fields, err := readObject(data)
	if err != nil {
		return nil, fmt.Errorf("the reply (%d bytes) does not have the form %s: %w", len(data), example, err)
	}
	return fields, nil
}

// readObject reads a JSON object that may begin with a byte order mark.
func readObject(data []byte) (map[string]json.RawMessage, error) {
	return strictjson.ReadRequest(bytes.TrimPrefix(data, []byte(textenc.BOM)))
}

// isNull reports whether a field is null, which most serializers use for unset fields.
func isNull(raw json.RawMessage) bool { return string(raw) == "null" }

// readTTL parses "30s" or 30. An explicit zero becomes 1 ns, to distinguish it from an absent
// TTL.
func readTTL(raw json.RawMessage) (time.Duration, bool) {
	text, ok := strictjson.Text(raw)
	if !ok {
		var seconds json.Number
		if json.Unmarshal(raw, &seconds) != nil || seconds == "" {
			return 0, false
		}
		text = seconds.String() + "s"
	}
	ttl, err := options.ParseDuration(text)
	return max(ttl, 1), err == nil && ttl >= 0
}

// readCategories parses a list of names. The caller validates them.
func readCategories(raw json.RawMessage) ([]status.Category, bool) {
	names, ok := strictjson.Texts(raw)
	if !ok {
		return nil, false
	}
	all := make([]status.Category, len(names))
	for i, name := range names {
		all[i] = status.Category(name)
	}
	return all, true
}
