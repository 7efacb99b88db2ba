//go:build integration

package intake_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/testutil/enginetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestStopRelaysAcknowledgementsOfSlowStream(t *testing.T) {
	t.Parallel()
	const count = 100 // more than the distance between markers
	nc := enginetest.ConnectWithoutStream(t)
	stream, err := nc.SubscribeSync(status.IngestSubject("c1", "engine"))
	testkit.Must(t, err)
	acks, err := nc.SubscribeSync(nc.NewInbox())
	testkit.Must(t, err)
	dir := &fakeDirectory{conversations: map[status.ConversationID]directory.Conversation{"c1": {ID: "c1"}}}
	b, err := intake.New(nc, "n1", complete(intake.Deps{}, dir), intake.Options{Logger: slog.New(slog.DiscardHandler)})
	testkit.Must(t, err)
	testkit.Must(t, b.Start(t.Context()))
	for range count {
		testkit.Must(t, nc.PublishRequest("submit.n1.c1.engine", acks.Subject, []byte(`{"text":"hi"}`)))
	}
	testkit.Eventually(t, "all statuses are forwarded", func() bool { return b.Stats().Forwarded == count })

	stopped := make(chan error, 1)
	go func() { stopped <- b.Stop(waitContext(t)) }()
	time.Sleep(1200 * time.Millisecond) // the stream's delay
	for n := range count {
		m, err := stream.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
		testkit.Must(t, m.Respond(ackOf(n+1)))
	}
	testkit.Must(t, <-stopped)
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	if got, _, _ := acks.Pending(); got != count {
		t.Errorf("%d statuses were acknowledged, want %d", got, count)
	}
}
