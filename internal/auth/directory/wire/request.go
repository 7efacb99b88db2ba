package wire

import (
	"encoding/json"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// question is each of the questions: what is not asked for is left out.
type request struct {
	Conversation status.ConversationID `json:"conversation,omitempty"`
	User         status.UserID         `json:"user,omitempty"`
	Limit        int                   `json:"limit,omitempty"`
}

// Question asks whether the user may see the conversation, or, without a user, whether
// there is one. ParseAnswer reads what comes back.
func EncodeQuery(q directory.Query) []byte {
	return request{Conversation: q.Conversation, User: q.User}.encode()
}

// QuestionOfUser asks for the first limit conversations of the user. ParseConversations
// reads what comes back.
func EncodeListRequest(user status.UserID, limit int) []byte {
	return request{User: user, Limit: limit}.encode()
}

func (q request) encode() []byte {
	data, _ := json.Marshal(q) // texts and a number can always be written
	return data
}
