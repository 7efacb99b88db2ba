package clientconn_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestIdleSessionIsNotPolledForAcks(t *testing.T) {
	r := newFixture(t)
	r.addMember("alice", "c1")
	s := r.loginNamed("alice", tabName)
	s.mustSubscribe("status.c1.*", "1")
	for i := range 3 {
		testkit.Eventually(t, "polling ends", func() bool { acks, refreshes := r.hub.Scheduled(); return !acks && refreshes })
		if !s.RefreshOverdue() {
			t.Error("the idle session's positions were not refreshed")
		}
		r.store("c1", "engine", "a")
		testkit.Eventually(t, "an ack is requested", func() bool { return s.pings() == i+1 })
		if s.RefreshOverdue() {
			t.Error("a refresh confirmed an unacknowledged status")
		}
		s.HandleAck()
	}
	s.disconnect()
	testkit.Eventually(t, "the session is released", func() bool { acks, refreshes := r.hub.Scheduled(); return !acks && !refreshes })
}
