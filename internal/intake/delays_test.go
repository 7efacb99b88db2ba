//go:build integration

package intake_test

import (
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// delayedRuns counts the run requests whose wait has ended.
type delayedRuns struct {
	stalledRuns
	ended atomic.Int64
}

func (r *delayedRuns) RequestMsg(status.ConversationID, *nats.Msg, func([]byte)) {}

func (r *delayedRuns) Hold(_ status.ConversationID, cat status.Category, _ []byte) func() {
	if cat != status.RunRequests {
		return nil
	}
	return func() { r.ended.Add(1) }
}

func TestHeartbeatRejectedForOverloadIsReportedToRuns(t *testing.T) {
	t.Parallel()
	runs := &delayedRuns{stalledRuns: stalledRuns{resume: make(chan struct{})}}
	defer close(runs.resume)
	nc := newFixtureWithDeps(t, intake.Deps{Runs: runs, Delays: runs}, intake.Options{MaxPendingBytes: 128 << 10}).service(t)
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
