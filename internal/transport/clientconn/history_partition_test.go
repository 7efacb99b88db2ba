package clientconn_test

import (
	"context"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The page may have received newer statuses from another node, and would get older ones after the repair.
func TestPartitionedNodeBeginsNoHistory(t *testing.T) {
	t.Parallel()
	r := newFixture(t)
	r.checkpoints.UseCluster(func(ctx context.Context, _ time.Time) error {
		<-ctx.Done()
		return ctx.Err()
	})
	r.addMember("alice", "c1")
	r.store("c1", "engine", "a")
	s := r.connect(true)
	s.EnableHistory(10, true)
	testkit.Must(t, s.LogIn(session.Login{Token: "alice", Name: tabName}, ""))
	s.BeginResumption(func() {}, func() {})

	if refusal := s.subscribe("status.c1.*", "1"); refusal.IsRefused() {
		t.Fatalf("the page is refused, and will not try again: %+v", refusal)
	}
	if s.Sub("1") != nil {
		t.Fatal("the page has subscribed")
	}
	testkit.Eventually(t, "the connection is closed", func() bool { return s.Context().Err() != nil })
}
