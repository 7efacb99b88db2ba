//go:build integration

package runs_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestReplyIsCurrentIfWebhookCannotBeStored(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	w := s.recordWebhooks()
	for _, step := range []struct {
		user   status.UserID
		fields string
		want   status.RunState
	}{
		{"", `"op":"start"`, status.RunRunning},
		{"", `"op":"end","state":"failed"`, status.RunFailed},
		{"", `"op":"start","attempt":2`, status.RunRunning},
		{"", `"op":"ask","attempt":2,"question":"q","text":"Go?"`, status.RunWaiting},
		{"alice", `"op":"answer","question":"q","value":1`, status.RunRunning},
	} {
		w.failing.Store(true)
		reply := s.do(step.user, nil, `{"run":"r",%s}`, step.fields)
		w.failing.Store(false)
		if stored := s.get("r"); reply.State != step.want || reply.Rev != stored.Rev || w.last("r").State != step.want {
			t.Fatalf("%s: the reply is %+v, the run %+v, the webhook %+v", step.fields, reply, stored, w.last("r"))
		}
	}
}

func TestDeletionWithoutOwnerReportsEnds(t *testing.T) {
	s := newServer(t, streams.Retention{}, runs.Options{})
	w := s.recordWebhooks()
	s.complete("done", "text")
	s.do("", nil, `{"op":"start","run":"open"}`)
	s.Crash()
	deps := s.deps
	deps.Clustered, deps.HasOwner = true, func() bool { return false }
	follower := runs.New(deps, s.opts)
	w.failing.Store(true)
	if follower.Delete(t.Context(), s.c) == nil {
		t.Fatal("the runs were deleted without their webhooks")
	}
	w.failing.Store(false)
	testkit.Must(t, follower.Delete(t.Context(), s.c))
	if open, done := w.last("open"), w.last("done"); open.State != status.RunFailed || done.State != status.RunCompleted || s.count("run.c.>") != 0 {
		t.Errorf("the webhooks are %+v and %+v", open, done)
	}
}
