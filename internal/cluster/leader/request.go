package leader

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// resendTimeout is how long Request waits for a reply before it sends the request again.
const resendTimeout = 2 * time.Second

// Request sends an idempotent request to a stream's leader and returns the reply. An error
// reply is returned as a *status.Error. A slow leader may receive the request more than once;
// the first reply is returned, because it describes the work that was done.
func Request(ctx context.Context, nc *nats.Conn, subject string, payload []byte) ([]byte, error) {
	return RequestMsg(ctx, nc, &nats.Msg{Subject: subject, Data: payload})
}

// RequestMsg is Request for a message with headers. It does not modify m.
func RequestMsg(ctx context.Context, nc *nats.Conn, m *nats.Msg) ([]byte, error) {
	inbox := nc.NewInbox()
	replies, err := nc.SubscribeSync(inbox)
	if err != nil {
		return nil, err
	}
	defer replies.Unsubscribe()
	// All attempts share the inbox, so a late reply to an earlier one is accepted.
	return RetryDuringElection(ctx, resendTimeout, func(ctx context.Context) ([]byte, error) {
		if err := nc.PublishMsg(&nats.Msg{Subject: m.Subject, Reply: inbox, Header: m.Header, Data: m.Data}); err != nil {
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
	return parseReply(m)
}

func parseReply(m *nats.Msg) ([]byte, error) {
	if m.Header.Get("Status") == "503" { // the server's "no responders" reply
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
