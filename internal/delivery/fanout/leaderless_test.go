package fanout_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// errNoLeader simulates a stream that reports no state while it has no leader.
var errNoLeader = errors.New("no leader")

func TestSubscribeWaitsForStreamLeader(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never, RetryWait: time.Millisecond})
	r.stream.setStateErr(errNoLeader)
	status, presence := newCollector(), newCollector()
	done := make(chan error, 1)
	go func() { // ends when Subscribe returns
		_, err := r.fanout.Subscribe(t.Context(), "status.c1.engine", "", "1", status)
		done <- err
	}()
	calls := r.stream.queryCount()
	testkit.Eventually(t, "the stream state is queried", func() bool { return r.stream.queryCount() >= calls+1 })
	r.subscribe("presence.c1", "", presence) // presence does not need the stream
	select {
	case err := <-done:
		t.Fatalf("Subscribe did not wait: %v", err)
	default:
	}
	r.stream.setStateErr(nil)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	r.store("c1", "engine", "1")
	status.waitFor(t, 1)
}

func TestSubscribeUsesLastStateWhileStreamIsLeaderless(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never, RetryWait: time.Millisecond})
	r.store("c1", "engine", "1")
	r.store("c1", "engine", "2")
	r.subscribe("status.c2.*", "", newCollector()) // caches a valid stream state
	r.fanout.StateChanged()
	r.stream.setStateErr(errNoLeader)
	existing := newCollector()
	s := r.subscribe("status.c1.engine", "", existing)
	if at, ok := r.fanout.Place(s); !ok || at.After != 2 || at.Epoch != r.epoch() {
		t.Errorf("start position is %+v, %v", at, ok)
	}
	r.store("c1", "engine", "3")
	existing.waitFor(t, 1)
	r.stream.setStateErr(nil)
	r.fanout.StateChanged()
	// The topic does not know what was removed before it opened, so the replay must read the
	// stream.
	r.purgeBelow(2)
	resumed := newCollector()
	r.subscribeAfter("status.c1.engine", resumed, streampos.Position{Epoch: r.epoch()})
	if got := resumed.waitFor(t, 2); !slices.Equal(got, []uint64{2, 3}) || resumed.truncations()[2] != "2" {
		t.Errorf("got %v with truncation notices %v", got, resumed.truncations())
	}
}

func TestCheckRetriesLaggingReplica(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never, RetryWait: time.Millisecond})
	r.store("c1", "engine", "1")
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	r.dropLive("status.c1.engine", func() { r.store("c1", "engine", "2") }) // as if stored by a leader that then crashed
	r.stream.lag(3)
	if err := r.admin.Publish("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.STATUS", nil); err != nil {
		t.Fatal(err)
	}
	if got := c.waitFor(t, 1); !slices.Equal(got, []uint64{2}) {
		t.Errorf("got %v", got)
	}
}

func TestNewestTracksOpenedAndLiveSequences(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never})
	r.store("c1", "engine", "1")
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	if n := r.fanout.Newest(); n != 1 {
		t.Errorf("Newest() = %d, want 1", n)
	}
	r.store("c1", "engine", "2")
	c.waitFor(t, 1)
	if n := r.fanout.Newest(); n != 2 {
		t.Errorf("Newest() = %d, want 2", n)
	}
}
