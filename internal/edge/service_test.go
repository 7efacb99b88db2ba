package edge_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// blockingHistory is a History whose Snapshot blocks until release is closed. It panics for
// conversation c2.
type blockingHistory struct {
	entered chan struct{} // receives a value for each blocked request
	release chan struct{}
}

func newBlockingHistory() blockingHistory {
	return blockingHistory{entered: make(chan struct{}, 1000), release: make(chan struct{})}
}

func (blockingHistory) Starts() *streampos.Starts { return nil }

func (g blockingHistory) Snapshot(ctx context.Context, c status.ConversationID) (history.Snapshot, error) {
	if c == "c2" {
		panic("no such stream")
	}
	g.entered <- struct{}{}
	select {
	case <-g.release:
		return history.Snapshot{UpToSequence: 7}, nil
	case <-ctx.Done():
		return history.Snapshot{}, ctx.Err()
	}
}

// Replay implements edge.History. These tests never call it.
func (g blockingHistory) Replay(history.Query) *history.Replay { panic("no such stream") }

func TestJoinTimeoutIsRetryable(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{history: newBlockingHistory(), opts: edge.Options{Timeout: 100 * time.Millisecond}})
	_, refusal, header := mustRequest(t, r.operator, "edge.c1.join")
	if !errors.Is(refusal, status.ErrUnavailable) || !refusal.Retryable() || header.Get(micro.ErrorCodeHeader) != "503" {
		t.Errorf("refusal %+v, headers %v", refusal, header)
	}
}

// failingDirectory is a directory whose lookups always fail.
type failingDirectory struct{}

func (failingDirectory) Categories(context.Context, status.ConversationID) ([]status.Category, error) {
	return nil, fmt.Errorf("dial 10.0.0.7:5432: %w", directory.ErrUnavailable)
}

func (d failingDirectory) Admits(ctx context.Context, c status.ConversationID, _ status.UserID) (bool, error) {
	_, err := d.Categories(ctx, c)
	return false, err
}

func TestDirectoryErrorIsRetryableAndHidesDetails(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{directory: failingDirectory{}})
	_, refusal, _ := mustRequest(t, r.operator, "edge.c1.join")
	if !errors.Is(refusal, status.ErrUnavailable) || refusal.Description != "the request cannot be served at the moment: try again" {
		t.Errorf("refusal %+v", refusal)
	}
}

func TestPanicFailsOnlyItsRequest(t *testing.T) {
	t.Parallel()
	g := newBlockingHistory()
	close(g.release)
	r := newFixture(t, fixtureOptions{history: g, opts: edge.Options{AtOnce: 1}})
	if _, refusal, _ := mustRequest(t, r.operator, "edge.c2.join"); !errors.Is(refusal, status.ErrUnavailable) {
		t.Errorf("panicking request: %+v", refusal)
	}
	if w, refusal, _ := mustRequest(t, r.operator, "edge.c1.join"); refusal != nil || w.Snapshot.UpToSequence != 7 {
		t.Errorf("the next: %+v, %+v", w, refusal)
	}
}

func TestRequestConcurrencyAndQueueLimits(t *testing.T) {
	t.Parallel()
	g := newBlockingHistory()
	r := newFixture(t, fixtureOptions{history: g, opts: edge.Options{AtOnce: 2, Waiting: 1}})
	var wg sync.WaitGroup
	results := make(chan error, 3)
	startJoin := func() {
		wg.Go(func() {
			m, err := r.operator.Request("edge.c1.join", nil, testkit.WaitLimit)
			if err == nil && m.Header.Get(micro.ErrorHeader) != "" {
				err = errors.New(m.Header.Get(micro.ErrorHeader))
			}
			results <- err
		})
	}
	startJoin()
	startJoin()
	<-g.entered // two requests are served concurrently
	<-g.entered
	startJoin() // fills the queue

	// The next request is rejected instead of the queued one, which shows first-come,
	// first-served order.
	var refusal *status.Error
	testkit.Eventually(t, "a request is rejected", func() bool {
		_, refusal, _, _ = request(r.operator, "edge.c1.join", 100*time.Millisecond)
		return refusal != nil
	})
	if !errors.Is(refusal, status.ErrOverloaded) {
		t.Errorf("refusal %+v, want overloaded", refusal)
	}
	close(g.release)
	wg.Wait()
	refused := 0
	for range 3 {
		if err := <-results; err != nil {
			refused++
		}
	}
	if refused > 1 {
		t.Errorf("%d of the first three requests were rejected", refused)
	}
	if s := r.service.Stats()["join"]; s.Answered < 2 || s.Refused == 0 || s.LastRefusal != status.ErrOverloaded.ErrCode {
		t.Errorf("stats %+v", s)
	}
}

func TestStopFinishesPendingRequests(t *testing.T) {
	t.Parallel()
	g := newBlockingHistory()
	r := newFixture(t, fixtureOptions{history: g})
	result := make(chan error, 1)
	go func() { // ends when g is released
		_, refusal, _, err := request(r.operator, "edge.c1.join", testkit.WaitLimit)
		if refusal != nil {
			err = refusal
		}
		result <- err
	}()
	<-g.entered
	stopped := make(chan error, 1)
	go func() { stopped <- r.service.Stop(context.Background()) }() // ends when g is released
	select {
	case err := <-stopped:
		t.Fatalf("Stop returned %v while a request waited", err)
	case <-time.After(50 * time.Millisecond):
	}
	close(g.release)
	if err := <-stopped; err != nil {
		t.Error(err)
	}
	if err := <-result; err != nil {
		t.Errorf("pending request: %v", err)
	}
	if _, err := r.operator.Request("edge.c1.join", nil, testkit.WaitLimit); !errors.Is(err, nats.ErrNoResponders) {
		t.Errorf("after Stop: %v, want no responders", err)
	}
	if err := r.service.Stop(context.Background()); err != nil {
		t.Errorf("stopping twice: %v", err)
	}
	if err := r.service.Start(t.Context()); !errors.Is(err, edge.ErrStarted) {
		t.Errorf("start after stop: %v", err)
	}
}

func TestStopTimeoutRejectsPendingRequests(t *testing.T) {
	t.Parallel()
	g := newBlockingHistory() // never released
	r := newFixture(t, fixtureOptions{history: g})
	result := make(chan *status.Error, 1)
	go func() { // ends when the request is rejected
		_, refusal, _, err := request(r.operator, "edge.c1.join", testkit.WaitLimit)
		if err != nil {
			t.Error(err)
		}
		result <- refusal
	}()
	<-g.entered
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := r.service.Stop(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Stop: %v, want the context's error", err)
	}
	if refusal := <-result; !errors.Is(refusal, status.ErrUnavailable) {
		t.Errorf("refusal %v, want unavailable", refusal)
	}
}

func TestMicroStatsIncludeEndpointCounters(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fixtureOptions{})
	mustRequest(t, r.operator, "edge.c1.join")
	m, err := r.operator.Request("$SRV.STATS.edge", nil, testkit.WaitLimit)
	if err != nil {
		t.Fatal(err)
	}
	var stats micro.Stats
	if err := json.Unmarshal(m.Data, &stats); err != nil {
		t.Fatal(err)
	}
	if len(stats.Endpoints) != 6 {
		t.Fatalf("endpoints %+v", stats.Endpoints)
	}
	for _, e := range stats.Endpoints {
		var counters edge.EndpointStats
		if err := json.Unmarshal(e.Data, &counters); err != nil {
			t.Fatal(err)
		}
		if want := map[string]uint64{"edge.*.join": 1, "edge.*.join.*.statuswire": 0}[e.Subject]; counters.Answered != want {
			t.Errorf("%s: %+v, want %d answered", e.Subject, counters, want)
		}
	}
}

func TestValidateRejectsNegativeOptions(t *testing.T) {
	t.Parallel()
	for _, o := range []edge.Options{
		{AtOnce: -1}, {UserAtOnce: -1}, {Waiting: -1}, {UserWaiting: -1}, {MaxAnswerBytes: -1}, {Timeout: -1}, {Limits: edge.Limits{Categories: -1}},
	} {
		if err := o.Validate(); err == nil {
			t.Errorf("%+v was accepted", o)
		}
	}
	if err := edge.DefaultOptions().Validate(); err != nil {
		t.Error(err)
	}
}
