package leader

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// Next asks for the first message of a subject, from a time or a sequence on.
type Next struct {
	Subject  string    `json:"next_by_subj"`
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

// GetMessage asks the stream's leader once, whereas a direct get can reach any replica. It returns nil if there
// is no such message.
func GetMessage(ctx context.Context, nc *nats.Conn, stream string, request Next) (*Message, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	m, err := nc.RequestWithContext(ctx, "$JS.API.STREAM.MSG.GET."+stream, body)
	if err != nil {
		return nil, err
	}
	var reply struct {
		Message *Message            `json:"message"`
		Error   *jetstream.APIError `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &reply); err != nil {
		return nil, err
	}
	if reply.Error != nil && reply.Error.ErrorCode != jetstream.JSErrCodeMessageNotFound {
		return nil, reply.Error
	}
	return reply.Message, nil
}
