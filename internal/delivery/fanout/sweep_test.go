package fanout_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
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

//test:norace
func TestLookupsAreProportionalToChange(t *testing.T) {
	r := newSweepFixture(t)
	r.watch("status.busy.*")
	r.wantInterval(0, 0)
	for range 3 {
		r.storeMany("busy", quietTopics)
		r.storeMany("elsewhere", 2)
		r.storeMany("busy", 10)
		r.waitDelivered(r.subs[quietTopics])
		r.wantInterval(1, 2)
	}
	r.storeMany("elsewhere", 250) // more than one page
	r.wantInterval(0, 250)
	r.wantInterval(0, 0)
}

//test:norace
func TestBusyStreamIsNotScanned(t *testing.T) {
	r := newSweepFixture(t)
	for range 2 {
		r.storeMany("elsewhere", quietTopics)
		r.wantInterval(quietTopics, 0)
	}
	r.storeMany("elsewhere", 1)
	r.wantInterval(0, 1)

	// Here each sweep alone could afford its reads.
	for i := range 20 {
		r.storeMany("elsewhere", 50)
		r.sweep(1)
		if _, scanned := r.stream.takeWork(); i >= 10 && scanned > 0 {
			t.Errorf("sweep %d scanned %d statuses", i, scanned)
		}
	}
}

//test:norace
func TestLargeStatusesEndScan(t *testing.T) {
	r := newSweepFixture(t)
	for range 100 {
		r.store("elsewhere", "engine", strings.Repeat("x", 30<<10))
	}
	if lookups, scanned := r.interval(); lookups != quietTopics || scanned == 100 {
		t.Errorf("%d lookups and %d scanned statuses", lookups, scanned)
	}
}

//test:norace
func TestOneIntervalRecoversLostStatusAmongQuietTopics(t *testing.T) {
	r := newSweepFixture(t)
	c := r.watch("status.c1.*")
	lost := 0
	lose := func(category string) {
		r.dropLive("status.c1.*", func() { r.store("c1", category, "lost") })
		lost++
	}

	lose("engine")
	r.wantInterval(1, 1)
	c.waitFor(t, lost)

	t.Log("the same conversation continues on another subject")
	lose("engine")
	r.store("c1", "info", "live")
	lost++
	r.waitDelivered(r.subs[quietTopics])
	r.wantInterval(1, 1)
	c.waitFor(t, lost)

	t.Log("another topic receives it")
	other := r.watch("status.c1.tool")
	lose("tool")
	other.waitFor(t, 1)
	r.wantInterval(2, 0)
	c.waitFor(t, lost)

	t.Log("the stream is too busy to scan")
	lose("engine")
	r.storeMany("elsewhere", quietTopics)
	r.interval()
	c.waitFor(t, lost)

	t.Log("the scan fails")
	lose("engine")
	r.stream.rangeErr = errors.New("the stream is away")
	r.interval()
	c.waitFor(t, lost)
}

//test:norace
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
