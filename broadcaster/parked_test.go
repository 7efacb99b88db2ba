package broadcaster_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// reply is what a publisher is answered.
type reply struct {
	Sequence uint64        `json:"seq"`
	Error    *status.Error `json:"error"`
}

func TestAConversationThatIsLookedUpHoldsUpNoOther(t *testing.T) {
	t.Parallel()
	for name, failed := range map[string]error{"and is there": nil, "and nobody answers": directory.ErrUnavailable} {
		t.Run(name, func(t *testing.T) {
			h := openWith(t, broadcaster.Options{Workers: 1, QueueLength: 3})
			answer := make(chan struct{})
			h.dir.mu.Lock()
			h.dir.unheard = map[status.ConversationID]bool{"c1": true}
			h.dir.hold = func(ctx context.Context, id status.ConversationID) {
				if id == "c1" {
					<-answer
				}
			}
			h.dir.mu.Unlock()
			nc := h.service(t)
			inbox := nc.NewInbox()
			answers, err := nc.SubscribeSync(inbox + ".*")
			testkit.Must(t, err)
			for i := range 4 {
				testkit.Must(t, nc.PublishRequest("status.c1.engine", fmt.Sprint(inbox, ".", i), []byte(`{"text":"hi"}`)))
			}
			next := func(who string) (r reply) {
				t.Helper()
				m, err := answers.NextMsgWithContext(waitContext(t))
				testkit.Must(t, err)
				testkit.Must(t, json.Unmarshal(m.Data, &r))
				if m.Subject != inbox+"."+who {
					t.Fatalf("answered is %s, want %s", m.Subject, who)
				}
				return r
			}
			if r := next("3"); r.Error == nil || r.Error.ErrCode != status.ErrOverloaded.ErrCode {
				t.Errorf("one more than may wait: %+v", r)
			}
			testkit.Must(t, nc.PublishMsg(&nats.Msg{Subject: "status.c2.engine", Reply: inbox + ".other", Data: []byte(`{"text":"hi"}`)}))
			if r := next("other"); r.Sequence != 1 {
				t.Errorf("the other conversation: %+v", r)
			}
			if failed != nil {
				h.dir.fail(failed)
			}
			close(answer)
			for i := range 3 {
				r := next(fmt.Sprint(i))
				if failed == nil && r.Sequence != uint64(i+2) || failed != nil && (r.Error == nil || !r.Error.Retryable()) {
					t.Errorf("status %d: %+v", i, r)
				}
			}
		})
	}
}
