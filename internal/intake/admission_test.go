package intake_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// congestion is a Service whose delivery is behind, with statuses of c1 in its backlog.
type congestion struct {
	*fixture
	undelivered atomic.Int64
	publisher   *nats.Conn
	stored      *nats.Subscription
	sent        int
}

func newCongestion(t *testing.T, opts intake.Options) *congestion {
	t.Helper()
	return newCongestionWithDeps(t, intake.Deps{}, opts)
}

func newCongestionWithDeps(t *testing.T, deps intake.Deps, opts intake.Options) *congestion {
	t.Helper()
	c := &congestion{}
	c.undelivered.Store(500)
	opts.Undelivered = func() int { return int(c.undelivered.Load()) }
	c.fixture = newFixtureWithDeps(t, deps, opts)
	c.publisher, c.stored = c.service(t), c.subscribe(t, "status.c1.engine")
	testkit.Eventually(t, "statuses wait", func() bool {
		c.publish(t, 50, "")
		return c.intake.Stats().Waiting >= 100
	})
	return c
}

// publish sends numbered statuses, and waits until the Service has received them.
func (c *congestion) publish(t *testing.T, n int, reply string) {
	t.Helper()
	for range n {
		testkit.Must(t, c.publisher.PublishMsg(&nats.Msg{Subject: "status.c1.engine", Reply: reply, Data: fmt.Appendf(nil, `{"text":"%d"}`, c.sent)}))
		c.sent++
	}
	testkit.Must(t, c.publisher.FlushTimeout(testkit.WaitLimit))
	testkit.Must(t, c.nc.FlushTimeout(testkit.WaitLimit))
}

func (c *congestion) wantAllStored(t *testing.T) {
	t.Helper()
	for i := range c.sent {
		if m, err := c.stored.NextMsg(testkit.WaitLimit); err != nil || !strings.Contains(string(m.Data), fmt.Sprintf(`"text":"%d"`, i)) {
			t.Fatalf("status %d: got %v, %v", i, m, err)
		}
	}
}

func (c *congestion) inbox(t *testing.T) *nats.Subscription {
	t.Helper()
	sub, err := c.publisher.SubscribeSync(c.publisher.NewInbox())
	testkit.Must(t, err)
	return sub
}

func wantRefusal(t *testing.T, replies *nats.Subscription, want *status.Error) {
	t.Helper()
	m, err := replies.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	if got := status.ErrorOf(m.Data); got == nil || !got.Is(want) {
		t.Errorf("got %s, want %v", m.Data, want)
	}
}

func TestQuietConversationPassesBacklog(t *testing.T) {
	t.Parallel()
	c := newCongestion(t, intake.Options{})
	quiet := c.subscribe(t, "status.c2.engine")
	testkit.Must(t, c.publisher.Publish("status.c2.engine", []byte(`{"text":"hi"}`)))
	_, err := quiet.NextMsg(testkit.WaitLimit)
	testkit.Must(t, err)
	c.undelivered.Store(0)
	c.wantAllStored(t)
}

func TestStopStoresAndAcknowledgesBacklog(t *testing.T) {
	t.Parallel()
	c := newCongestion(t, intake.Options{})
	acks := c.inbox(t)
	c.publish(t, 1000, acks.Subject)
	testkit.Must(t, c.intake.Stop(waitContext(t)))
	c.wantAllStored(t)
	for i := range 1000 {
		if m, err := acks.NextMsg(testkit.WaitLimit); err != nil || status.ErrorOf(m.Data) != nil {
			t.Fatalf("reply %d: %v, %v", i, m, err)
		}
	}
}

func TestStopStoresBacklogThatWaitsForTrimming(t *testing.T) {
	t.Parallel()
	c := newCongestion(t, intake.Options{LacksSpace: func() bool { return true }})
	testkit.Must(t, c.intake.Stop(waitContext(t)))
	c.wantAllStored(t)
}

func TestFinishRequestsAcknowledgesBacklogThatWaitsForTrimming(t *testing.T) {
	t.Parallel()
	c := newCongestion(t, intake.Options{LacksSpace: func() bool { return true }})
	acks := c.inbox(t)
	c.publish(t, 1, acks.Subject)
	c.intake.FinishRequests(waitContext(t))
	if m, err := acks.NextMsg(testkit.WaitLimit); err != nil || status.ErrorOf(m.Data) != nil {
		t.Fatalf("reply: %v, %v", m, err)
	}
}

func TestSlowDeliveryDoesNotCostStatusesWithoutReplySubject(t *testing.T) {
	t.Parallel()
	c := newCongestion(t, intake.Options{MaxPendingBytes: 128 << 10}) // for about 640 statuses
	for range 30 {
		c.publish(t, 100, "")
		testkit.Eventually(t, "the backlog is stored", func() bool { return c.intake.Stats().Waiting < 900 })
	}
	c.undelivered.Store(0)
	c.wantAllStored(t)
}

func TestKeyRevokedDuringBacklogCannotWrite(t *testing.T) {
	t.Parallel()
	var revoked atomic.Pointer[status.Error]
	c := newCongestionWithDeps(t, intake.Deps{Senders: fakeSenders(revoked.Load)}, intake.Options{})
	replies := c.inbox(t)
	c.publish(t, 1, replies.Subject)
	revoked.Store(status.ErrUnavailable)
	c.undelivered.Store(0)
	wantRefusal(t, replies, status.ErrUnavailable)
}

// Such a status cannot carry a marker, so the stream is probed instead.
func TestLongReplySubjectsStoreNothingElse(t *testing.T) {
	t.Parallel()
	c := newCongestion(t, intake.Options{})
	c.undelivered.Store(0)
	c.publish(t, 500, "_INBOX."+strings.Repeat("x", 1000))
	c.wantAllStored(t)
}

// stalledRuns blocks every status until resume is closed, and counts the lost deltas.
type stalledRuns struct {
	greedyRuns
	resume chan struct{}
	lost   atomic.Uint64
}

func (r *stalledRuns) Lost(*ingest.Status, *status.Error) {
	r.lost.Add(1)
}

func (r *stalledRuns) NewBatch(ingest.Order) ingest.RunBatch {
	return submitFunc(func(*ingest.Status) ingest.Verdict {
		<-r.resume
		return ingest.Taken
	})
}

func TestDroppedDeltasAreLoggedAndReportedToRuns(t *testing.T) {
	t.Parallel()
	runs := &stalledRuns{resume: make(chan struct{})}
	defer close(runs.resume)
	h := newFixtureWithDeps(t, intake.Deps{Runs: runs}, intake.Options{MaxPendingBytes: 128 << 10})
	nc := h.service(t)
	for range 3000 {
		testkit.Must(t, nc.Publish("status.c1.engine", []byte(`{"run":"r","append":"a","text":"x"}`)))
	}
	testkit.Must(t, nc.FlushTimeout(testkit.WaitLimit))
	testkit.Must(t, h.nc.FlushTimeout(testkit.WaitLimit))
	if dropped := h.intake.Stats().Dropped; dropped == 0 || dropped != runs.lost.Load() || !strings.Contains(h.log.String(), "dropping statuses") {
		t.Errorf("dropped %d, reported %d, log:\n%s", dropped, runs.lost.Load(), h.log)
	}
}
