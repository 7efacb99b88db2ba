package intake_test

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// publishReply is the reply that a publisher receives.
type publishReply struct {
	Sequence uint64        `json:"seq"`
	Error    *status.Error `json:"error"`
}

func TestLookupDoesNotBlockOtherConversations(t *testing.T) {
	t.Parallel()
	for name, lookupErr := range map[string]error{"lookup succeeds": nil, "lookup fails": directory.ErrUnavailable} {
		t.Run(name, func(t *testing.T) {
			h := newFixtureWithOptions(t, intake.Options{Workers: 1, QueueLength: 3})
			release := make(chan struct{})
			h.dir.mu.Lock()
			h.dir.uncached = map[status.ConversationID]bool{"c1": true}
			h.dir.beforeLookup = func(ctx context.Context, id status.ConversationID) {
				if id == "c1" {
					<-release
				}
			}
			h.dir.mu.Unlock()
			nc := h.service(t)
			inbox := nc.NewInbox()
			replies, err := nc.SubscribeSync(inbox + ".*")
			testkit.Must(t, err)
			for i := range 4 {
				testkit.Must(t, nc.PublishRequest("status.c1.engine", fmt.Sprint(inbox, ".", i), []byte(`{"text":"hi"}`)))
			}
			next := func(suffix string) (r publishReply) {
				t.Helper()
				m, err := replies.NextMsgWithContext(waitContext(t))
				testkit.Must(t, err)
				testkit.Must(t, json.Unmarshal(m.Data, &r))
				if m.Subject != inbox+"."+suffix {
					t.Fatalf("got a reply on %s, want %s", m.Subject, suffix)
				}
				return r
			}
			if r := next("3"); r.Error == nil || r.Error.ErrCode != status.ErrOverloaded.ErrCode {
				t.Errorf("status beyond the queue limit: got %+v", r)
			}
			testkit.Must(t, nc.PublishMsg(&nats.Msg{Subject: "status.c2.engine", Reply: inbox + ".other", Data: []byte(`{"text":"hi"}`)}))
			if r := next("other"); r.Sequence != 1 {
				t.Errorf("the other conversation: %+v", r)
			}
			if lookupErr != nil {
				h.dir.setError(lookupErr)
			}
			close(release)
			for i := range 3 {
				r := next(fmt.Sprint(i))
				if lookupErr == nil && r.Sequence != uint64(i+2) || lookupErr != nil && (r.Error == nil || !r.Error.Retryable()) {
					t.Errorf("status %d: %+v", i, r)
				}
			}
		})
	}
}

func TestDeltasLostToDirectoryOutageAreReportedToRuns(t *testing.T) {
	t.Parallel()
	runs, release := &stalledRuns{}, make(chan struct{})
	h := newFixtureWithDeps(t, intake.Deps{Runs: runs}, intake.Options{Workers: 1, QueueLength: 3})
	h.dir.mu.Lock()
	h.dir.uncached = map[status.ConversationID]bool{"c1": true}
	h.dir.beforeLookup = func(context.Context, status.ConversationID) { <-release }
	h.dir.mu.Unlock()
	nc := h.service(t)
	for range 4 {
		testkit.Must(t, nc.Publish("status.c1.engine", []byte(`{"run":"r","append":"a","text":"x"}`)))
	}
	testkit.Eventually(t, "the delta beyond the queue limit is reported", func() bool { return runs.lost.Load() == 1 })
	h.dir.setError(directory.ErrUnavailable)
	close(release)
	testkit.Eventually(t, "the deltas whose lookup failed are reported", func() bool { return runs.lost.Load() == 4 })
}
