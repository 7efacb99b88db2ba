package leader

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// orderAgain is how long an order may have no answer before it is given once more.
const resendTimeout = 2 * time.Second

// Order has the leader of a stream do what is harmless to do twice, and returns its answer;
// what it refuses is a *status.Error. One that takes its time may get the order more than
// once: it is the first answer that counts, which tells of what was done.
func Request(ctx context.Context, nc *nats.Conn, subject string, payload []byte) ([]byte, error) {
	inbox := nc.NewInbox()
	replies, err := nc.SubscribeSync(inbox)
	if err != nil {
		return nil, err
	}
	defer replies.Unsubscribe()
	// All attempts share the inbox, so a late reply to an earlier one is accepted.
	return RetryDuringElection(ctx, resendTimeout, func(ctx context.Context) ([]byte, error) {
		if err := nc.PublishRequest(subject, inbox, payload); err != nil {
			return nil, err
		}
		return nextReply(ctx, replies)
	})
}

func nextReply(ctx context.Context, replies *nats.Subscription) ([]byte, error) {
	m, err := replies.NextMsgWithContext(ctx)
	if err != nil {
		return nil, err
	}
	if m.Header.Get("Status") == "503" { // the server's own answer for those who are not there
		return nil, nats.ErrNoResponders
	}
	var reply struct {
		Error *status.Error `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &reply); err != nil {
		return nil, err
	}
	if reply.Error != nil {
		return nil, reply.Error
	}
	return m.Data, nil
}
