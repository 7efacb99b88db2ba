package keyguard_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestPartitionedNodeIsFencedUntilItCatchesUp(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.logIn(n.serviceKey("ci"))
	queued := n.Hold("c1", "tool")
	testkit.Must(t, n.Fault())

	n.Doubt(false)
	if err := queued(); err == nil || !err.Retryable() || n.Fault() == nil || n.Await(t.Context()) == nil {
		t.Fatalf("the node is not fenced: the message got %v, the fault is %v", err, n.Fault())
	}
	n.Doubt(true)
	testkit.Eventually(t, "the node has caught up", func() bool { return n.Await(t.Context()) == nil })
	if err := queued(); err != nil || n.Fault() != nil {
		t.Errorf("the node is still fenced: the message got %v, the fault is %v", err, n.Fault())
	}
}

func TestNodeWithoutNamedPublishersHasNoFault(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	viewer := n.serviceKey("eye")
	viewer.Role = keyring.RoleViewer
	n.logIn(viewer)
	n.Doubt(false)
	testkit.Must(t, n.Fault())
	if n.Await(t.Context()) == nil {
		t.Error("Await must fail all the same, because bearer tokens do not log in")
	}
}

func TestAwaitWaitsAndFailsWithoutLeader(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.nc.Close()
	n.Doubt(true)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := n.Await(ctx); err == nil || ctx.Err() == nil {
		t.Errorf("Await returned %v while its context had %v", err, ctx.Err())
	}
}

func TestFencedNodeGivesRevokedKeyLongerToDrain(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.logIn(n.serviceKey("ci"))
	n.Doubt(false)
	start := time.Now()
	n.revoke("ci")
	if took := time.Since(start); took < time.Second {
		t.Errorf("the key was forgotten after %v", took)
	}
}

func TestWatchFencesOnlyIfPeerAndLeaderAreUnreachable(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		peerUnreachable    func(call int64) bool
		leaderless, fenced bool
	}{
		"an election":                       {func(int64) bool { return false }, true, false},
		"a follower is unreachable":         {func(int64) bool { return true }, false, false},
		"the peer returns during the probe": {func(call int64) bool { return call == 1 }, true, false},
		"the leader is unreachable":         {func(int64) bool { return true }, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, func(n *node, deps *keyguard.Deps) {
				deps.Disconnect = func() { // called before a fence is lifted
					if !c.fenced && n.Fault() != nil {
						t.Error("the node was briefly fenced")
					}
				}
			})
			n.logIn(n.serviceKey("ci"))
			if c.leaderless {
				n.nc.Close()
			}
			var calls atomic.Int64
			n.Watch(func() bool { return c.peerUnreachable(calls.Add(1)) })
			testkit.Eventually(t, "the expected state", func() bool {
				if c.fenced {
					return n.Fault() != nil
				}
				return calls.Load() > 3 && n.Fault() == nil // a fenced node stops asking
			})
		})
	}
}
