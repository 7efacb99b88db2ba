package leader

import (
	"context"
	"encoding/json"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// orderAgain is how long an order may have no answer before it is given once more.
const orderAgain = 2 * time.Second

// Order has the leader of a stream do what is harmless to do twice, and returns its answer;
// what it refuses is a *status.Error. One that takes its time may get the order more than
// once: it is the first answer that counts, which tells of what was done.
func Order(ctx context.Context, nc *nats.Conn, subject string, order []byte) ([]byte, error) {
	inbox := nc.NewInbox()
	answers, err := nc.SubscribeSync(inbox)
	if err != nil {
		return nil, err
	}
	defer answers.Unsubscribe()
	// All attempts share the inbox, so a late reply to an earlier one is accepted.
	return Outlast(ctx, orderAgain, func(ctx context.Context) ([]byte, error) {
		if err := nc.PublishRequest(subject, inbox, order); err != nil {
			return nil, err
		}
		return next(ctx, answers)
	})
}

func next(ctx context.Context, answers *nats.Subscription) ([]byte, error) {
	m, err := answers.NextMsgWithContext(ctx)
	if err != nil {
		return nil, err
	}
	if m.Header.Get("Status") == "503" { // the server's own answer for those who are not there
		return nil, nats.ErrNoResponders
	}
	var answer struct {
		Error *status.Error `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &answer); err != nil {
		return nil, err
	}
	if answer.Error != nil {
		return nil, answer.Error
	}
	return m.Data, nil
}
