package leader

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Query asks for the last message of a subject, or for its first from a time or a sequence on.
type Query struct {
	LastOf   string    `json:"last_by_subj,omitzero"`
	NextOf   string    `json:"next_by_subj,omitzero"`
	From     time.Time `json:"start_time,omitzero"`
	Sequence uint64    `json:"seq,omitzero"`
}

// Message is a message as its stream stores it.
type Message struct {
	Subject  string    `json:"subject"`
	Sequence uint64    `json:"seq"`
	Time     time.Time `json:"time"`
	Header   []byte    `json:"hdrs"`
	Data     []byte    `json:"data"`
}

// GetMessage asks the stream's leader once, whereas a direct get can reach any replica. The sequence is 0 if there
// is no such message.
func GetMessage(ctx context.Context, nc *nats.Conn, stream string, query Query) (Message, error) {
	body, err := json.Marshal(query)
	if err != nil {
		return Message{}, err
	}
	m, err := nc.RequestWithContext(ctx, "$JS.API.STREAM.MSG.GET."+stream, body)
	if err != nil {
		return Message{}, err
	}
	return ParseMessage(m.Data)
}

// ParseMessage parses a reply of the JetStream API, as GetMessage does. Its error is a *jetstream.APIError, unless
// the reply is not JSON.
func ParseMessage(data []byte) (Message, error) {
	var reply struct {
		Message Message             `json:"message"`
		Error   *jetstream.APIError `json:"error"`
	}
	if err := json.Unmarshal(data, &reply); err != nil {
		return Message{}, err
	}
	if reply.Error != nil && reply.Error.ErrorCode != jetstream.JSErrCodeMessageNotFound {
		return Message{}, reply.Error
	}
	return reply.Message, nil
}
