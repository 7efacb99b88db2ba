//go:build integration

package gateway_test

import (
	"context"
	"errors"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// An -ERR would end the subscription permanently, so the client must be closed instead.
func TestFailedReplayClosesClientWithoutLoss(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	r.resetConn(b)
	r.storeAll("engine", "1")
	r.reads.failReplays(errors.New("the stream is away"))
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1")
	if errs := b.expectClosed(1013); len(errs) > 0 {
		t.Errorf("got errors %q, want none", errs)
	}
	testkit.Eventually(t, "the subscription is removed", func() bool { return r.fanout.Stats().Topics == 0 })
	r.reads.failReplays(nil)
	b = r.loginNamed("alice", tabName)
	b.send("SUB status.c1.engine 1")
	b.expectTexts("1", "1")
}

func TestStopMarksCheckpointsDisconnected(t *testing.T) {
	t.Parallel()
	r := newResumeFixture(t)
	b := r.loginNamed("alice", tabName)
	b.sub("status.c1.engine", "1")
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	testkit.Must(t, r.gateway.Stop(ctx))
	if st := r.checkpoints.Stats(); st.Keys != 1 || st.Away != 1 {
		t.Fatalf("%+v", st)
	}
}
