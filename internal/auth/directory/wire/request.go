package wire

import (
	"encoding/json"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// request is the body of every request. Unused fields are omitted.
type request struct {
	Conversation status.ConversationID `json:"conversation,omitempty"`
	User         status.UserID         `json:"user,omitempty"`
	Limit        int                   `json:"limit,omitempty"`
}

// EncodeQuery encodes an access or existence query. ParseReply parses the reply.
func EncodeQuery(q directory.Query) []byte {
	return request{Conversation: q.Conversation, User: q.User}.encode()
}

// EncodeListRequest encodes a request for up to limit conversations of the user.
// ParseConversations parses the reply.
func EncodeListRequest(user status.UserID, limit int) []byte {
	return request{User: user, Limit: limit}.encode()
}

func (r request) encode() []byte {
	data, _ := json.Marshal(r) // cannot fail for strings and an int
	return data
}
