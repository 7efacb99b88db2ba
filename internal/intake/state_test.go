package intake_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func wantReply(t *testing.T, nc *nats.Conn, subject, want string) {
	t.Helper()
	reply, err := nc.Request(subject, []byte(`{"text":"request"}`), testkit.WaitLimit)
	testkit.Must(t, err)
	if !strings.Contains(string(reply.Data), want) {
		t.Fatalf("the request to %s got %s, want %s", subject, reply.Data, want)
	}
}

func wantStored(t *testing.T, stored *nats.Subscription, texts ...string) {
	t.Helper()
	for _, text := range texts {
		m, err := stored.NextMsg(testkit.WaitLimit)
		testkit.Must(t, err)
		if !strings.Contains(string(m.Data), `"text":"`+text+`"`) {
			t.Fatalf("got %s, want %s", m.Data, text)
		}
	}
}

func TestRequestWaitsBehindPlainStatusWhileRecovering(t *testing.T) {
	t.Parallel()
	var over atomic.Bool
	h := newFixtureWithOptions(t, intake.Options{Outage: func() error {
		if over.Load() {
			return nil
		}
		return intake.ErrRecovering
	}})
	stored := h.subscribe(t, "status.c1.engine")
	service := h.service(t)
	testkit.Must(t, service.Publish("status.c1.engine", []byte(`{"text":"plain"}`)))
	testkit.Must(t, service.PublishRequest("status.c1.engine", nats.NewInbox(), []byte(`{"text":"behind"}`)))
	wantReply(t, service, "status.c2.engine", `"stream":"STATUS"`)
	if n := h.intake.Stats().Waiting; n != 2 {
		t.Errorf("%d statuses wait, want 2", n)
	}
	over.Store(true)
	wantStored(t, stored, "plain", "behind")
}

func TestStatusAfterStallCountsAsPublishedBeforeIt(t *testing.T) {
	t.Parallel()
	stalledAt := time.Now().Add(-time.Minute)
	var over atomic.Bool
	opts := outageUntil(&over)
	opts.StalledAt = func() time.Time {
		if over.Load() {
			return time.Time{}
		}
		return stalledAt
	}
	deps := intake.Deps{Deletions: func(context.Context) (map[status.ConversationID]time.Time, error) {
		return map[status.ConversationID]time.Time{"c1": stalledAt.Add(time.Second)}, nil
	}}
	h := newFixtureWithDeps(t, deps, opts)
	stored := h.subscribe(t, "status.*.engine")
	service := h.service(t)
	testkit.Must(t, service.Publish("status.c1.engine", []byte(`{"text":"for the former owner"}`)))
	testkit.Must(t, service.Publish("status.c2.engine", []byte(`{"text":"kept"}`)))
	wantReply(t, service, "status.c2.info", "this node was stalled")
	over.Store(true)
	wantStored(t, stored, "kept")
	wantReply(t, service, "status.c1.engine", `"stream":"STATUS"`)
	wantStored(t, stored, "request")
}

func TestOutageDuringDeletionCheckKeepsBacklogPaused(t *testing.T) {
	t.Parallel()
	var isUp atomic.Bool
	var checks, failedPolls atomic.Int32
	opts := intake.Options{Outage: func() error {
		if isUp.Load() {
			return nil
		}
		failedPolls.Add(1)
		return errors.New("no leader")
	}}
	deps := intake.Deps{Deletions: func(context.Context) (map[status.ConversationID]time.Time, error) {
		if checks.Load() == 0 {
			isUp.Store(false)
			failedPolls.Store(0)
		}
		checks.Add(1)
		return nil, nil
	}}
	h := newFixtureWithDeps(t, deps, opts)
	stored := h.subscribe(t, "status.c1.engine")
	service := h.service(t)
	publishPlainThenRequest(t, service)

	isUp.Store(true)
	testkit.Eventually(t, "the second outage is noticed", func() bool { return checks.Load() == 1 && failedPolls.Load() > 1 })
	wantReply(t, service, "status.c1.engine", "no leader")
	isUp.Store(true)
	wantPlainStatuses(t, stored)
	if n := checks.Load(); n != 2 {
		t.Errorf("deletions were checked %d times, want once after each outage", n)
	}
	if n := strings.Count(h.log.String(), "wait until they can be stored"); n != 1 {
		t.Errorf("the pause was logged %d times", n)
	}
}

func TestStallDuringDeletionCheckNeedsAnotherCheck(t *testing.T) {
	t.Parallel()
	var over, isStalled atomic.Bool
	opts := outageUntil(&over)
	opts.StalledAt = func() time.Time {
		if isStalled.Load() {
			return time.Now()
		}
		return time.Time{}
	}
	var checks atomic.Int32
	stallEnded := make(chan struct{})
	deps := intake.Deps{Deletions: func(ctx context.Context) (map[status.ConversationID]time.Time, error) {
		if checks.Add(1) > 1 {
			return map[status.ConversationID]time.Time{"c2": time.Now()}, nil
		}
		select {
		case <-stallEnded:
		case <-ctx.Done():
		}
		return nil, ctx.Err()
	}}
	h := newFixtureWithDeps(t, deps, opts)
	service := h.service(t)
	publishPlainThenRequest(t, service)
	over.Store(true)
	testkit.Eventually(t, "the first check begins", func() bool { return checks.Load() == 1 })

	stored := h.subscribe(t, "status.c2.engine")
	isStalled.Store(true)
	testkit.Must(t, service.Publish("status.c2.engine", []byte(`{"text":"for the former owner"}`)))
	wantReply(t, service, "status.c2.info", "this node was stalled")
	isStalled.Store(false)
	close(stallEnded)

	testkit.Eventually(t, "the backlog is empty", func() bool { return h.intake.Stats().Waiting == 0 })
	wantReply(t, service, "status.c2.engine", `"stream":"STATUS"`)
	wantStored(t, stored, "request")
}
