package fanout_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// interruptions are the ways in which a topic can miss statuses for a long time. Each calls
// lose while the interruption lasts.
var interruptions = map[string]func(r *fixture, subject string, lose func()){
	"a partition": func(r *fixture, _ string, lose func()) {
		r.stream.setStateErr(errors.New("no leader"))
		r.fanout.CheckEpoch()
		lose()
		r.stream.setStateErr(nil)
		r.fanout.CheckEpoch()
	},
	"a partition whose end is not known yet": func(r *fixture, _ string, lose func()) {
		r.stream.setStateErr(errors.New("no leader"))
		r.fanout.CheckEpoch()
		lose()
		r.stream.setStateErr(nil)
		r.fanout.StateChanged()
	},
	"a stalled process": func(r *fixture, _ string, lose func()) {
		lose()
		r.fanout.SimulateStall()
	},
	"a full queue": func(r *fixture, subject string, lose func()) {
		state, err := r.stream.State(r.t.Context())
		testkit.Must(r.t, err)
		lose()
		r.fanout.NoteFullQueue(subject, state.Last+1)
	},
}

// eachInterruption runs the test after the receiver has got status 1, and has lost 2 and 3. The
// stream then has the statuses from first on.
func eachInterruption(t *testing.T, first uint64, test func(t *testing.T, r *fixture, subject string, c *collector)) {
	t.Parallel()
	for name, interrupt := range interruptions {
		for _, subject := range []string{"status.c1.engine", "status.c1.*"} {
			t.Run(name+" on "+subject, func(t *testing.T) {
				r := newFixture(t, fanout.Options{CheckEvery: never})
				c := newCollector()
				r.subscribe(subject, "", c)
				r.store("c1", "engine", "1")
				c.waitFor(t, 1)
				r.fanout.CheckEpoch()
				interrupt(r, subject, func() {
					r.dropLive(subject, func() {
						r.store("c1", "engine", "2")
						r.store("c1", "engine", "3")
					})
					r.purgeBelow(first)
				})
				test(t, r, subject, c)
			})
		}
	}
}

func (r *fixture) check(subject string) {
	r.t.Helper()
	testkit.Must(r.t, r.fanout.CheckNow(subject))
}

func wantStatuses(t *testing.T, c *collector, sequences []uint64, truncations map[uint64]string) {
	t.Helper()
	if got := c.waitFor(t, len(sequences)); !slices.Equal(got, sequences) {
		t.Errorf("got %v, want %v", got, sequences)
	}
	if got := c.truncations(); !maps.Equal(got, truncations) {
		t.Errorf("got truncation notices %v, want %v", got, truncations)
	}
}

func TestNextStatusReportsThatAllLostOnesExpired(t *testing.T) {
	eachInterruption(t, 4, func(t *testing.T, r *fixture, subject string, c *collector) {
		r.store("c1", "engine", "4")
		c.waitFor(t, 2)
		r.purgeBelow(5)
		r.check(subject) // must not report the gap again
		r.store("c1", "engine", "5")
		wantStatuses(t, c, []uint64{1, 4, 5}, map[uint64]string{4: "4"})
	})
}

func TestCheckFindsThatAllLostStatusesExpired(t *testing.T) {
	eachInterruption(t, 4, func(t *testing.T, r *fixture, subject string, c *collector) {
		r.check(subject)
		r.store("c1", "engine", "4")
		r.store("c1", "engine", "5")
		wantStatuses(t, c, []uint64{1, 4, 5}, map[uint64]string{4: "4"})
	})
}

// A check that cannot wait for the queue to drain must not move the position past the gap.
func TestCheckBehindBlockedQueueHidesNoGap(t *testing.T) {
	t.Parallel()
	const subject = "status.c1.engine"
	r := newFixture(t, fanout.Options{CheckEvery: never, Shards: 1, RepairTimeout: 500 * time.Millisecond})
	c := newCollector()
	r.subscribe(subject, "", c)
	slow := blockingCollector{newCollector(), make(chan struct{}, 1), make(chan struct{})}
	r.subscribe("status.c2.engine", "", slow)
	release := sync.OnceFunc(func() { close(slow.release) })
	defer release()

	topic := r.fanout.Topic(subject)
	topic.Unroute()
	r.store("c1", "engine", "lost")
	r.store("c2", "engine", "blocks the only shard")
	<-slow.reached
	topic.Route()
	r.purgeBelow(2)
	r.fanout.StateChanged()
	earlier := r.stream.checkCount(subject)
	r.fanout.NoteFullQueue(subject, 1)
	testkit.Eventually(t, "the check is repeated", func() bool { return r.stream.checkCount(subject) >= earlier+2 })
	if !topic.WasInterrupted() {
		t.Error("later drops would go unnoticed")
	}

	release()
	r.store("c1", "engine", "next")
	wantStatuses(t, c, []uint64{3}, map[uint64]string{3: "2"})
}

func TestInterruptionWithinRetentionReportsNoGap(t *testing.T) {
	eachInterruption(t, 1, func(t *testing.T, r *fixture, subject string, c *collector) {
		r.check(subject)
		r.store("c1", "engine", "4")
		wantStatuses(t, c, []uint64{1, 2, 3, 4}, map[uint64]string{})
	})
}

// A topic's position lags, and a deletion moves the stream's first sequence too.
func TestWhatWasRemovedBeforeInterruptionIsNoGap(t *testing.T) {
	t.Parallel()
	for name, interrupt := range interruptions {
		for _, isCheckedFirst := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", checked first: ", isCheckedFirst), func(t *testing.T) {
				const subject = "status.c1.*"
				r := newFixture(t, fanout.Options{CheckEvery: never})
				c := newCollector()
				r.subscribe(subject, "", c)
				r.store("c1", "engine", "1")
				r.store("c2", "engine", "2")
				r.purgeBelow(3)
				r.fanout.CheckEpoch()
				interrupt(r, subject, func() { r.store("c2", "engine", "3") })
				if isCheckedFirst {
					r.check(subject)
				}
				r.store("c1", "engine", "4")
				r.check(subject)
				r.store("c1", "engine", "5")
				wantStatuses(t, c, []uint64{1, 4, 5}, map[uint64]string{})
			})
		}
	}
}

// The gap lies in the first outage, however many follow before the check.
func TestLaterOutagesHideNoGap(t *testing.T) {
	t.Parallel()
	for _, later := range []int{1, 20} {
		const subject = "status.c1.engine"
		r := newFixture(t, fanout.Options{CheckEvery: never})
		c := newCollector()
		r.subscribe(subject, "", c)
		partition := interruptions["a partition"]
		partition(r, subject, func() {
			r.dropLive(subject, func() { r.store("c1", "engine", "1") })
			r.purgeBelow(2)
		})
		for range later {
			r.store("c2", "engine", "ends the outage")
			r.fanout.CheckEpoch()
			partition(r, subject, func() {})
		}
		r.check(subject)
		r.store("c1", "engine", "next")
		next := uint64(later) + 2
		wantStatuses(t, c, []uint64{next}, map[uint64]string{next: "2"})
	}
}

// A node that wakes up first reads its own replica, which has the state from before the outage.
func TestOutageLastsUntilTheStreamGrows(t *testing.T) {
	t.Parallel()
	const subject = "status.c1.engine"
	r := newFixture(t, fanout.Options{CheckEvery: never})
	c := newCollector()
	r.subscribe(subject, "", c)
	r.fanout.SimulateStall()
	r.check(subject)
	r.check(subject)
	r.dropLive(subject, func() { r.store("c1", "engine", "1") })
	r.purgeBelow(2)
	r.fanout.CheckEpoch()
	r.fanout.NewSweeper()(30)
	testkit.Eventually(t, "the sweep to end the interruption", func() bool { return !r.fanout.Topic(subject).WasInterrupted() })
	r.store("c1", "engine", "2")
	wantStatuses(t, c, []uint64{2}, map[uint64]string{2: "2"})
}

func TestShortRetentionWithoutInterruptionReportsNoGap(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never})
	c := newCollector()
	s := r.subscribe("status.c1.*", "", c)
	r.store("c1", "engine", "1")
	r.store("c2", "engine", "2")
	r.purgeBelow(3)
	r.store("c1", "engine", "3")
	r.purgeBelow(4)
	r.fanout.StateChanged()
	r.fanout.CheckAll()
	testkit.Eventually(t, "a check", func() bool {
		p, _ := r.fanout.Place(s)
		return p.After == 3
	})
	r.store("c1", "engine", "4")
	wantStatuses(t, c, []uint64{1, 3, 4}, map[uint64]string{})
}

// A new conversation's first status must not wait for the stream.
func TestFirstStatusArrivesDuringOutage(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never})
	c := newCollector()
	r.subscribe("status.c1.*", "", c)
	r.stream.setStateErr(errors.New("no leader"))
	r.stream.setReadErr(errors.New("no leader"))
	r.fanout.CheckEpoch()
	r.store("c2", "engine", "1")
	r.store("c1", "engine", "2")
	wantStatuses(t, c, []uint64{2}, map[uint64]string{})
}
