package relay

import (
	"encoding/json"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// FilterJoinReply removes the statuses that the grant does not allow from the snapshot in an
// edge.<c>.join reply. A reply that cannot be parsed is replaced by an error.
func FilterJoinReply(g *session.Grant, c status.ConversationID, header nats.Header, body []byte) (nats.Header, []byte) {
	allowsAll := g.CanSubscribe(status.ConversationSubjects(c), "") && !g.Filters()
	if allowsAll || ReplyError(header, body) != nil {
		return header, body
	}
	filtered, err := filterSnapshot(body, c, func(subject string) bool { return g.CanSubscribe(subject, "") })
	if err != nil {
		return ErrorReply(status.ErrUnavailable.Withf("%s", clienterr.ReasonUnavailable))
	}
	return header, filtered
}

// filterSnapshot removes the statuses and left_out entries of disallowed subjects from a join
// reply, and keeps everything else.
func filterSnapshot(body []byte, c status.ConversationID, allowed func(subject string) bool) ([]byte, error) {
	var reply, snapshot map[string]json.RawMessage
	var statuses []json.RawMessage
	if err := json.Unmarshal(body, &reply); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(reply["snapshot"], &snapshot); err != nil {
		return nil, err
	}
	if err := json.Unmarshal(snapshot["statuses"], &statuses); err != nil {
		return nil, err
	}
	kept, err := filterBySubject(statuses, func(st json.RawMessage) (string, error) {
		var entry struct{ Subject string }
		err := json.Unmarshal(st, &entry)
		return entry.Subject, err
	}, allowed)
	if err != nil {
		return nil, err
	}
	if snapshot["statuses"], err = strictjson.Encode(kept); err != nil {
		return nil, err
	}
	if snapshot["left_out"] != nil {
		var leftOut []json.RawMessage
		if err := json.Unmarshal(snapshot["left_out"], &leftOut); err != nil {
			return nil, err
		}
		kept, err := filterBySubject(leftOut, func(st json.RawMessage) (string, error) {
			var entry struct{ Category status.Category }
			err := json.Unmarshal(st, &entry)
			return status.Subject(c, entry.Category), err
		}, allowed)
		if err != nil {
			return nil, err
		}
		if snapshot["left_out"], err = strictjson.Encode(kept); err != nil {
			return nil, err
		}
	}
	if reply["snapshot"], err = strictjson.Encode(snapshot); err != nil {
		return nil, err
	}
	return strictjson.Encode(reply)
}

// filterBySubject returns the entries of list whose subject is allowed.
func filterBySubject(list []json.RawMessage, subject func(json.RawMessage) (string, error), allowed func(subject string) bool) ([]json.RawMessage, error) {
	kept := []json.RawMessage{}
	for _, st := range list {
		name, err := subject(st)
		if err != nil {
			return nil, err
		}
		if allowed(name) {
			kept = append(kept, st)
		}
	}
	return kept, nil
}
