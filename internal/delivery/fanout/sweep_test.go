package fanout_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const (
	quietTopics  = 600
	sweepBuckets = 30
)

// sweepFixture is a fan-out with many quiet topics, whose periodic check the test drives.
type sweepFixture struct {
	*fixture
	sweep func(buckets int)
	subs  []*fanout.Subscription
}

func newSweepFixture(t *testing.T) *sweepFixture {
	t.Parallel()
	r := &sweepFixture{fixture: newFixture(t, fanout.Options{CheckEvery: never, RepairTimeout: testkit.WaitLimit})}
	r.sweep = r.fanout.NewSweeper()
	for i := range quietTopics {
		r.watch(fmt.Sprintf("status.quiet%d.*", i))
	}
	r.sweep(0)
	return r
}

func (r *sweepFixture) watch(subject string) *collector {
	c := newCollector()
	r.subs = append(r.subs, r.subscribe(subject, "", c))
	return c
}

func (r *sweepFixture) storeMany(conversation string, n int) {
	for range n {
		r.store(conversation, "engine", "x")
	}
}

// interval runs the checks of one interval, waits until every topic has reached the end of the
// stream, and returns the number of subjects looked up and of statuses scanned.
func (r *sweepFixture) interval() (lookups, scanned int) {
	r.t.Helper()
	r.stream.takeWork()
	r.sweep(sweepBuckets)
	state, err := r.stream.State(r.t.Context())
	testkit.Must(r.t, err)
	testkit.Eventually(r.t, "all topics reach the end of the stream", func() bool {
		return !slices.ContainsFunc(r.subs, func(s *fanout.Subscription) bool { p, _ := r.fanout.Place(s); return p.After < state.Last })
	})
	return r.stream.takeWork()
}

func (r *sweepFixture) wantInterval(wantLookups, wantScanned int) {
	r.t.Helper()
	if lookups, scanned := r.interval(); lookups != wantLookups || scanned != wantScanned {
		r.t.Errorf("%d lookups and %d scanned statuses, want %d and %d", lookups, scanned, wantLookups, wantScanned)
	}
}

func (s *faultyStream) takeWork() (lookups, scanned int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, n := range s.checksBySubject {
		lookups += n
	}
	clear(s.checksBySubject)
	scanned, s.scanned = s.scanned, 0
	return lookups, scanned
}

func TestPurgedStatusesCauseOneRoundOfLookups(t *testing.T) {
	r := newSweepFixture(t)
	r.storeMany("elsewhere", 2)
	r.purgeBelow(2)
	r.wantInterval(quietTopics, 1)

	r.storeMany("elsewhere", 1)
	r.purgeBelow(4) // nothing follows
	r.wantInterval(quietTopics, 0)
	r.wantInterval(0, 0)

	r.storeMany("elsewhere", 1)
	r.wantInterval(0, 1)
}
