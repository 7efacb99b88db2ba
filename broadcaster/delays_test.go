package broadcaster_test

import (
	"sync/atomic"
	"testing"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// delayedRuns counts the run requests whose wait has ended.
type delayedRuns struct {
	stalledRuns
	ended atomic.Int64
}

func (r *delayedRuns) Request(status.ConversationID, []byte, func([]byte)) {}

func (r *delayedRuns) Delayed(_ status.ConversationID, cat status.Category, _ []byte) func() {
	if cat != status.RunRequests {
		return nil
	}
	return func() { r.ended.Add(1) }
}

func TestHeartbeatRejectedForOverloadIsReportedToRuns(t *testing.T) {
	t.Parallel()
	runs := &delayedRuns{stalledRuns: stalledRuns{resume: make(chan struct{})}}
	defer close(runs.resume)
	nc := newFixtureWithOptions(t, broadcaster.Options{MaxPendingBytes: 128 << 10, Runs: runs}).service(t)
	replies, err := nc.SubscribeSync(nc.NewInbox())
	testkit.Must(t, err)
	for range 3000 {
		testkit.Must(t, nc.Publish("status.c1.engine", []byte(`{"run":"r","append":"a","text":"x"}`)))
	}
	for range 1000 {
		testkit.Must(t, nc.PublishRequest("status.c1._run", replies.Subject, []byte(`{"op":"heartbeat","run":"r"}`)))
	}
	wantRefusal(t, replies, status.ErrOverloaded)
	if runs.ended.Load() == 0 {
		t.Error("the heartbeat was not reported")
	}
}
