package clientconn

import (
	"encoding/json"

	"github.com/statuswire/statuswire/status"
)

// narrowOlderRequest limits a history request with "before" to the granted categories, unless it
// lists categories. The edge does not know the grant, so a page could otherwise consist of denied
// statuses, and leave the client without a sequence to continue from. Any other request is
// returned unchanged.
func (s *Session) narrowOlderRequest(subject string, body []byte) []byte {
	c, _ := status.ConversationOf(subject)
	if subject != status.EdgeSubject(c, status.EdgeHistory) || s.Grant().ReceivesAll(c) {
		return body
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(body, &fields) != nil || fields["before"] == nil || listsCategories(fields["categories"]) {
		return body
	}
	fields["categories"], _ = json.Marshal(s.GrantedCategories(c)) // always encodes
	narrowed, _ := json.Marshal(fields)                            // every value was just parsed
	return narrowed
}

// listsCategories is also true for an invalid value, which the edge reports.
func listsCategories(value json.RawMessage) bool {
	var names []string
	return value != nil && (json.Unmarshal(value, &names) != nil || len(names) > 0)
}
