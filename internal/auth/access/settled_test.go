package access_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestProgressWaitsOnlyForEarlierChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		b := r.mustLogin(1, "alice")
		for c, latency := range map[status.ConversationID]time.Duration{"c1": 2 * time.Second, "c2": time.Minute} {
			r.setMember(c, "alice", true)
			testkit.Must(t, b.join(c))
			r.setLatency(c, latency)
		}
		r.setMember("c1", "alice", false)
		r.Changed("c1")
		isApplied := r.Progress(true)
		r.Changed("c2")
		time.Sleep(time.Second)
		if isApplied() {
			t.Error("the removal counts as applied during its review")
		}
		if !r.Progress(false)() {
			t.Error("a revocation waits for the directory")
		}
		time.Sleep(2 * time.Second)
		if !isApplied() || b.covers("c1") {
			t.Errorf("applied: %v, granted: %v", isApplied(), b.covers("c1"))
		}
		time.Sleep(time.Hour)
		r.Stop(context.Background())
	})
}

func TestConcurrentRemovalsFromOneGrantAreAppliedTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		b := r.mustLogin(1, "alice")
		all := []status.ConversationID{"c1", "c2", "c3"}
		for _, c := range all {
			r.setMember(c, "alice", true)
			testkit.Must(t, b.join(c))
		}
		for _, c := range all {
			r.setLatency(c, time.Second)
			r.setMember(c, "alice", false)
			r.Changed(c)
		}
		for isApplied := r.Progress(true); !isApplied(); {
			time.Sleep(time.Millisecond)
		}
		for _, c := range all {
			if b.covers(c) {
				t.Errorf("%s is still granted", c)
			}
		}
		time.Sleep(time.Hour)
		r.Stop(context.Background())
	})
}

func TestGrantFromBeforeARemovalReachesNoOtherTab(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFixture(t)
		r.setMember("c1", "alice", true)
		joining, other := r.mustLogin(1, "alice"), r.mustLogin(2, "alice")
		r.setLatency("c1", 2*time.Second)
		removed := make(chan struct{})
		remove := sync.OnceFunc(func() {
			r.setMember("c1", "alice", false)
			r.Changed("c1")
			close(removed)
		})
		r.update(func() { r.afterDecision = remove })
		go func() { _ = joining.join("c1") }()
		<-removed
		for range 10 {
			time.Sleep(time.Second)
			if other.covers("c1") {
				t.Error("the other tab could subscribe")
			}
		}
		r.Stop(context.Background())
	})
}

func TestProgressIsCompleteAfterStop(t *testing.T) {
	r := newFixture(t)
	r.Stop(t.Context())
	r.Changed("c1")
	r.NotifyRevoked("alice")
	if !r.Progress(true)() {
		t.Error("a stopping node would delay removals")
	}
}
