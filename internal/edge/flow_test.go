package edge_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// quietPeriod is how long a test waits to confirm that no message arrives.
const quietPeriod = 100 * time.Millisecond

// readBatch reads statuses up to the one that carries a flow request, and returns them with the
// flow subject.
func (a historyClient) readBatch(t testing.TB) (statuses []*nats.Msg, flow string) {
	t.Helper()
	for {
		m := a.next(t, testkit.WaitLimit)
		if m == nil || m.Header.Get(status.HeaderSubject) == "" {
			t.Fatalf("reply ended after %d statuses of a batch: %v", len(statuses), m)
		}
		statuses = append(statuses, m)
		if m.Reply != "" {
			return statuses, m.Reply
		}
	}
}

// isPaused reports whether no message arrives within quietPeriod.
func (a historyClient) isPaused(t testing.TB) bool {
	t.Helper()
	return a.next(t, quietPeriod) == nil
}

func (a historyClient) signalReady(t testing.TB, flow string) {
	t.Helper()
	if err := a.nc.Publish(flow, nil); err != nil {
		t.Fatal(err)
	}
}

func TestClientHistoryIsFlowControlled(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.fill(t, 500, `{"text":"x"}`)
	a := startHistory(t, r.gateway, aliceHistorySubject, "")
	got := 0
	for range 2 {
		statuses, flow := a.readBatch(t)
		if len(statuses) > history.MaxBatch || !strings.HasPrefix(flow, "edge.c1.flow.") {
			t.Fatalf("got %d statuses and flow subject %s", len(statuses), flow)
		}
		got += len(statuses)
		if !a.isPaused(t) {
			t.Fatalf("reply continued after %d statuses without a flow signal", got)
		}
		// Signals on other or forged flow subjects are ignored.
		a.signalReady(t, "edge.c1.flow.x.statuswire")
		a.signalReady(t, flow+"x")
		if !a.isPaused(t) {
			t.Fatal("reply continued after a flow signal for another reply")
		}
		a.signalReady(t, flow)
	}
	rest := a.readRest(t)
	got += len(rest.statuses)
	if got != 500 || rest.last.Header.Get(status.HeaderMore) != "" {
		t.Errorf("%d statuses, last %v", got, rest.last.Header)
	}
	if n := len(rest.statuses); rest.statuses[n-1].Reply != "" {
		t.Error("last batch has a flow request")
	}
}

func TestOnlyGatewayMaySendFlowSignal(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.fill(t, 300, `{"text":"x"}`)
	a := startHistory(t, r.gateway, aliceHistorySubject, "")
	_, flow := a.readBatch(t)
	if err := r.operator.Publish(flow, nil); err != nil { // denied by nats.conf
		t.Fatal(err)
	}
	if err := r.operator.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	if !a.isPaused(t) {
		t.Error("an operator's flow signal was accepted")
	}
}

func TestOperatorHistoryHasNoFlowControl(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.fill(t, 500, `{"text":"x"}`)
	got := fetchHistory(t, r.operator, "edge.c1.history", "")
	if len(got.statuses) != 500 || slices.ContainsFunc(got.statuses, func(m *nats.Msg) bool { return m.Reply != "" }) {
		t.Errorf("%d statuses", len(got.statuses))
	}
}

func TestHistoryReplyRespectsMaxBytes(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{opts: edge.Options{History: edge.HistoryOptions{MaxBytes: 300 << 10}}})
	last := r.fill(t, 50, `{"text":"`+strings.Repeat("x", 20<<10)+`"}`)
	var all []uint64
	for after := uint64(0); after < last; {
		got := fetchHistory(t, r.gateway, aliceHistorySubject, fmt.Sprintf(`{"after":%d}`, after))
		size := 0
		for _, m := range got.statuses {
			size += len(m.Data)
		}
		if size > 300<<10 || len(got.statuses) < 10 && got.last.Header.Get(status.HeaderMore) == "true" {
			t.Fatalf("%d statuses of %d bytes", len(got.statuses), size)
		}
		all, after = append(all, got.sequences()...), headerUint(got.last, status.HeaderNextAfter)
		if more := got.last.Header.Get(status.HeaderMore) == "true"; more != (after < last) {
			t.Fatalf("more %v after %d of %d", more, after, last)
		}
	}
	if len(all) != 50 || all[49] != last || !slices.IsSorted(all) {
		t.Errorf("all together: %v", all)
	}
}

// Clients that stop reading release their slots to other clients.
func TestSlowHistoryClientsDoNotBlockOthers(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{opts: edge.Options{History: edge.HistoryOptions{AtOnce: 2, WaitTimeout: testkit.WaitLimit, FlowTimeout: time.Hour}}})
	r.fill(t, 300, `{"text":"x"}`)
	var paused []historyClient
	var flows []string
	var first []int
	for range 2 {
		a := startHistory(t, r.gateway, aliceHistorySubject, "")
		statuses, flow := a.readBatch(t)
		paused, flows, first = append(paused, a), append(flows, flow), append(first, len(statuses))
	}
	if got := fetchHistory(t, r.operator, "edge.c1.history", ""); got.err != nil || len(got.statuses) != 300 {
		t.Errorf("active client: %d statuses, %v", len(got.statuses), got.err)
	}
	for i, a := range paused {
		a.signalReady(t, flows[i])
		if rest := a.readRest(t); rest.err != nil || first[i]+len(rest.statuses) != 300 {
			t.Errorf("resumed client: %d statuses, %v", len(rest.statuses), rest.err)
		}
	}
}

// The slot is released before the client receives the last message.
func TestHistorySlotIsFreeAfterLastMessage(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{opts: edge.Options{History: edge.HistoryOptions{PerUser: 1}}})
	r.fill(t, 1, `{"text":"x"}`)
	for i := range 500 {
		body := [2]string{"", "no request"}[i%2]
		if got := fetchHistory(t, r.gateway, aliceHistorySubject, body); got.err != nil && errors.Is(got.err, status.ErrTooManyReplays) {
			t.Fatalf("number %d: %v", i+1, got.err)
		}
	}
}

// A client that has left must not hold a slot, because its user may already have reconnected.
func TestHistoryEndsWhenClientLeaves(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{opts: edge.Options{History: edge.HistoryOptions{PerUser: 1}}})
	r.fill(t, 300, `{"text":"x"}`)
	a := startHistory(t, r.gateway, aliceHistorySubject, "")
	statuses, flow := a.readBatch(t)
	for range 2 {
		if err := r.gateway.Publish(flow, []byte(status.EdgeFlowGone)); err != nil {
			t.Fatal(err)
		}
	}
	last := a.next(t, testkit.WaitLimit)
	if last == nil || last.Header.Get(status.HeaderMore) != "true" || headerUint(last, status.HeaderCount) != uint64(len(statuses)) {
		t.Fatalf("after %d statuses: %v", len(statuses), last)
	}
	if got := fetchHistory(t, r.gateway, aliceHistorySubject, `{"limit":1}`); got.err != nil {
		t.Errorf("next request: %v", got.err)
	}
}

// The gateway times out waiting for the next message, so a scan for rare statuses must end in
// time and report how far it got.
func TestLongHistoryScanWithoutMatchesReportsProgress(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{opts: edge.Options{History: edge.HistoryOptions{FlowTimeout: time.Millisecond}}})
	last := r.fill(t, 3000, `{"text":"x"}`)
	replies := 0
	for after, more := uint64(0), true; more; replies++ {
		got := fetchHistory(t, r.gateway, aliceHistorySubject, fmt.Sprintf(`{"after":%d,"min_priority":"urgent"}`, after))
		more = got.last.Header.Get(status.HeaderMore) == "true"
		next := headerUint(got.last, status.HeaderNextAfter)
		if got.err != nil || len(got.statuses) > 0 || next <= after || more != (next < last) {
			t.Fatalf("after %d: %d statuses, %v, %v", after, len(got.statuses), got.last.Header, got.err)
		}
		after = next
	}
	if replies < 2 {
		t.Error("got one reply, want several")
	}
}

// blockingDirectory is a directory whose lookups block until release is closed.
type blockingDirectory struct{ entered, release chan struct{} }

func (s blockingDirectory) Categories(context.Context, status.ConversationID) ([]status.Category, error) {
	s.entered <- struct{}{}
	<-s.release
	return nil, directory.ErrNotFound
}

func (s blockingDirectory) Admits(ctx context.Context, c status.ConversationID, _ status.UserID) (bool, error) {
	_, err := s.Categories(ctx, c)
	return false, err
}

// A request that waits for a slot is rejected when the wait times out or the service stops.
func TestHistorySlotWaitEndsOnTimeoutOrStop(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		wait time.Duration
		stop bool
		want *status.Error
	}{
		{"wait timeout", 50 * time.Millisecond, false, status.ErrOverloaded},
		{"the edge stops", testkit.WaitLimit, true, status.ErrUnavailable},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := blockingDirectory{entered: make(chan struct{}, 1), release: make(chan struct{})}
			r := newFixture(t, fixtureOptions{directory: d, opts: edge.Options{History: edge.HistoryOptions{AtOnce: 1, WaitTimeout: c.wait}}})
			t.Cleanup(func() { close(d.release) })
			startHistory(t, r.gateway, aliceHistorySubject, "")
			<-d.entered // the first request holds the slot
			second := startHistory(t, r.gateway, "edge.c1.history.bob.statuswire", "")
			if c.stop {
				if err := r.gateway.FlushTimeout(testkit.WaitLimit); err != nil { // the request has reached the edge's subscription
					t.Fatal(err)
				}
				go func() { _ = r.service.Stop(t.Context()) }()
			}
			if got := second.readRest(t); !errors.Is(got.err, c.want) || !got.err.Retryable() || len(got.statuses) > 0 {
				t.Errorf("%d statuses, refusal %v", len(got.statuses), got.err)
			}
		})
	}
}

func TestStopEndsHistoryWithResumePosition(t *testing.T) {
	// If Stop waited for the client, its context would expire first.
	r := newFixture(t, fixtureOptions{opts: edge.Options{History: edge.HistoryOptions{FlowTimeout: time.Hour}}})
	r.fill(t, 500, `{"text":"x"}`)
	client := startHistory(t, r.gateway, aliceHistorySubject, "")
	statuses, _ := client.readBatch(t)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	testkit.Must(t, r.service.Stop(ctx))
	testkit.Must(t, ctx.Err())
	last := client.next(t, testkit.WaitLimit)
	if last == nil || last.Header.Get(status.HeaderMore) != "true" || headerUint(last, status.HeaderNextAfter) != headerUint(statuses[len(statuses)-1], status.HeaderSequence) {
		t.Errorf("last message %v", last)
	}
}

func TestHistoryEndsWhenAccessIsRevoked(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	r.fill(t, 500, `{"text":"x"}`)
	a := startHistory(t, r.gateway, "edge.c1.history.bob.statuswire", "")
	_, flow := a.readBatch(t)
	if _, err := r.directory.RemoveMember(t.Context(), "c1", "bob"); err != nil {
		t.Fatal(err)
	}
	a.signalReady(t, flow)
	if rest := a.readRest(t); !errors.Is(rest.err, status.ErrNotTheirs) || len(rest.statuses) > 0 {
		t.Errorf("got %d more statuses, error %v", len(rest.statuses), rest.err)
	}
}
