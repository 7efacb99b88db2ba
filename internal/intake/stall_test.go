package intake_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/testutil/intaketest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// unseenStall begins and ends while a message waits, so Options.StalledAt never reports it.
type unseenStall struct{ endedAt atomic.Pointer[time.Time] }

func (s *unseenStall) happen() { s.endedAt.Store(new(time.Now())) }

func (s *unseenStall) options() intake.Options {
	s.endedAt.Store(new(time.Time))
	return intake.Options{RecoveredAt: func() time.Time { return *s.endedAt.Load() }}
}

func TestRequestThatWaitedForRecoveryMustBeRetried(t *testing.T) {
	t.Parallel()
	var stall unseenStall
	h := newFixtureWithOptions(t, stall.options())
	arrivedAt := time.Now().Add(-time.Second)
	stall.happen()
	for name, check := range map[string]func(time.Time) *status.Error{
		"publish": h.intake.Local().CheckStall,
		"run request": func(at time.Time) *status.Error {
			return h.intake.AdmitRunRequest(t.Context(), "c1", nil, at, time.Time{})
		},
	} {
		if refusal := check(arrivedAt); refusal == nil || !refusal.Is(status.ErrUnavailable) {
			t.Errorf("%s: got %v", name, refusal)
		}
		if refusal := check(time.Now()); refusal != nil {
			t.Errorf("%s: the retry got %v", name, refusal)
		}
	}
}

func TestRunRequestWhoseLookupOutlastsStallMustBeRetried(t *testing.T) {
	t.Parallel()
	var stall unseenStall
	h := newFixtureWithOptions(t, stall.options())
	h.dir.mu.Lock()
	h.dir.beforeLookup = func(context.Context, status.ConversationID) { stall.happen() }
	h.dir.mu.Unlock()
	refusal := h.intake.AdmitRunRequest(t.Context(), "c1", nil, time.Now().Add(-time.Second), time.Time{})
	if refusal == nil || !refusal.Is(status.ErrUnavailable) {
		t.Errorf("got %v", refusal)
	}
}

func TestBacklogThatOutlastsStallSkipsReusedID(t *testing.T) {
	t.Parallel()
	var stall unseenStall
	c := newCongestion(t, stall.options())
	replies := c.inbox(t)
	c.publish(t, 1, replies.Subject)
	testkit.Eventually(t, "all have arrived", func() bool { return c.intake.Stats().Received == uint64(c.sent) })
	before := c.intake.Stats()
	c.dir.reuse("c1")
	stall.happen()
	c.undelivered.Store(0)
	wantRefusal(t, replies, status.ErrUnknownConversation)
	if forwarded := c.intake.Stats().Forwarded; forwarded > before.Received-uint64(before.Waiting) {
		t.Errorf("%d were forwarded, after %+v", forwarded, before)
	}
	wantReply(t, c.publisher, "status.c1.engine", `"stream":"STATUS"`)
}

func TestBacklogSurvivesStallOrReuseAlone(t *testing.T) {
	t.Parallel()
	for name, happen := range map[string]func(*congestion, *unseenStall){
		"stall": func(_ *congestion, stall *unseenStall) { stall.happen() },
		"reuse": func(c *congestion, _ *unseenStall) { c.dir.reuse("c1") }, // Deps.Deletions decides that by time
	} {
		t.Run(name, func(t *testing.T) {
			var stall unseenStall
			c := newCongestion(t, stall.options())
			happen(c, &stall)
			c.undelivered.Store(0)
			c.wantAllStored(t)
		})
	}
}

func TestParkedMessagesSkipReusedID(t *testing.T) {
	t.Parallel()
	for subject, test := range map[string]struct {
		body string
		want *status.Error
	}{
		"status.c1.engine": {`{"text":"for the former owner"}`, status.ErrUnknownConversation},
		"status.c1._run":   {`{"op":"start","run":"r1"}`, status.ErrRunDeleted},
	} {
		runs := intaketest.NoRuns{}
		h := newFixtureWithDeps(t, intake.Deps{Runs: runs}, intake.Options{})
		h.dir.mu.Lock()
		h.dir.uncached = map[status.ConversationID]bool{"c1": true}
		h.dir.beforeLookup = func(_ context.Context, id status.ConversationID) { h.dir.reuse(id) }
		h.dir.mu.Unlock()
		service := h.service(t)
		replies, err := service.SubscribeSync(service.NewInbox())
		testkit.Must(t, err)
		testkit.Must(t, service.PublishRequest(subject, replies.Subject, []byte(test.body)))
		wantRefusal(t, replies, test.want)
		wantReply(t, service, "status.c1.engine", `"stream":"STATUS"`)
	}
}
