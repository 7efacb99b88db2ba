package fanout_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// never is an interval longer than any test.
const never = 24 * time.Hour

func TestPeriodicCheckRecoversLostStatus(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: 250 * time.Millisecond})
	literal, wildcard := newCollector(), newCollector()
	r.subscribe("status.c1.engine", "", literal)
	r.subscribe("status.c1.*", "", wildcard)
	r.store("c1", "engine", "1")
	literal.waitFor(t, 1)
	wildcard.waitFor(t, 1)
	var before int
	r.stream.withChecksBlocked(func() {
		r.dropLive("status.c1.engine", func() {
			r.dropLive("status.c1.*", func() {
				r.store("c1", "engine", "2")
				r.store("c1", "info", "3") // first status on this subject
				r.store("c1", "engine", "4")
				before = r.stream.checkCount("status.c1.engine")
			})
		})
	})
	// No later status reveals the gap.
	if got := literal.waitFor(t, 3); !slices.Equal(got, []uint64{1, 2, 4}) {
		t.Fatalf("literal: %v", got)
	}
	// The first check finds the gap, but more may run on a busy machine.
	if n := r.stream.checkCount("status.c1.engine") - before; n < 1 || n > 4 {
		t.Errorf("it took %d checks", n)
	}
	if got := wildcard.waitFor(t, 4); !slices.Equal(got, sequenceRange(1, 4)) {
		t.Fatalf("wildcard: %v", got)
	}
	r.store("c1", "engine", "5")
	if got := literal.waitFor(t, 4); got[3] != 5 {
		t.Fatalf("after the next status: got %v", got)
	}
}

func TestCheckRecoversLostStatusAfterDuplicatePublish(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: 50 * time.Millisecond})
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	publish := func() string {
		m := nats.NewMsg("ingest.c1.engine")
		m.Header.Set("Nats-Msg-Id", "c1.engine.x")
		m.Data = []byte(`{"text":"the last one"}`)
		ack, err := r.ingest.RequestMsg(m, testkit.WaitLimit)
		if err != nil {
			t.Fatal(err)
		}
		return string(ack.Data)
	}
	r.dropLive("status.c1.engine", func() { publish() })
	if ack := publish(); !strings.Contains(ack, `"duplicate": true`) && !strings.Contains(ack, `"duplicate":true`) {
		t.Fatalf("not a duplicate: %s", ack)
	}
	if got := c.waitFor(t, 1); got[0] != 1 {
		t.Fatalf("got %v", got)
	}
}

func TestLikelyLossTriggersImmediateCheck(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		trigger func(*fixture)
	}{
		{"leader change", func(r *fixture) {
			if err := r.admin.Publish("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.STATUS", []byte("{}")); err != nil {
				r.t.Fatal(err)
			}
		}},
		{"reconnect", func(r *fixture) {
			if err := r.live.ForceReconnect(); err != nil {
				r.t.Fatal(err)
			}
		}},
		{"gap on another subject", func(r *fixture) { r.store("c1", "tool", "4") }},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newFixture(t, fanout.Options{CheckEvery: never})
			wildcard, other := newCollector(), newCollector()
			r.subscribe("status.c1.*", "", wildcard)
			r.subscribe("status.c1.engine", "", other)
			r.dropLive("status.c1.*", func() {
				r.store("c1", "engine", "1")
				r.store("c1", "tool", "2")
				r.store("c1", "engine", "3")
			})
			other.waitFor(t, 2)
			if got := wildcard.sequences(); len(got) != 0 {
				t.Fatalf("got %v", got)
			}
			c.trigger(r)
			got := wildcard.waitFor(t, 3)
			wildcard.wait(t, "the other subject", func(c *collector) bool { return slices.Contains(c.seqs, 1) && slices.Contains(c.seqs, 2) })
			if slices.Index(got, 1) > slices.Index(got, 3) && slices.Contains(got, 3) {
				t.Fatalf("got %v", got)
			}
		})
	}
}

func TestRecoversMessagesDroppedByFullShardQueue(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never, Shards: 1, ShardQueue: 4})
	slow := newBatchCollector()
	r.subscribe("status.c1.engine", "", slow)
	r.store("c1", "engine", "1")
	<-slow.blocked
	const stored = 300
	for i := range stored - 1 {
		r.store("c1", "engine", fmt.Sprint(i+2))
	}
	close(slow.release)
	// No later status reveals the gap.
	if got := slow.waitFor(t, stored); !slices.Equal(got, sequenceRange(1, uint64(stored))) {
		t.Fatalf("got %v", got)
	}
	if r.fanout.Stats().Mended == 0 {
		t.Fatal("nothing was dropped")
	}
}

func TestRecoversMessagesDroppedDuringGapRecovery(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never, MaxWaiting: 3})
	c := newCollector()
	s := r.subscribe("status.c1.engine", "", c)
	r.store("c1", "engine", "1")
	r.waitDelivered(s)
	r.stream.setReadErr(errors.New("the stream is away"))
	r.dropLive("status.c1.engine", func() { r.store("c1", "engine", "2") })
	for i := range 10 {
		r.store("c1", "engine", fmt.Sprint(i+3))
	}
	testkit.Eventually(t, "a recovery attempt", func() bool { return r.stream.readCount() > 0 })
	r.stream.setReadErr(nil)
	if got := c.waitFor(t, 12); !slices.Equal(got, sequenceRange(1, 12)) {
		t.Fatalf("got %v", got)
	}
}

func TestWildcardGapsAreRecoveredInStreamOrder(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: 20 * time.Millisecond})
	c := newCollector()
	r.subscribe("status.c1.*", "", c)
	const lost = 30
	r.dropLive("status.c1.*", func() {
		for i := range lost {
			r.store("c1", []string{"engine", "tool", "info"}[i%3], fmt.Sprint(i))
		}
	})
	if got := c.waitFor(t, lost); !slices.Equal(got, sequenceRange(1, lost)) {
		t.Fatalf("got %v", got)
	}
}

func TestCheckDoesNotFetchStatusesInFlight(t *testing.T) {
	r := newFixture(t, fanout.Options{CheckEvery: time.Millisecond, Shards: 1})
	c := newCollector()
	r.subscribe("status.c1.engine", "", c)
	stored := 0
	for start := time.Now(); stored < 300 || r.stream.checkCount("status.c1.engine") < 10 && time.Since(start) < 10*time.Second; stored++ {
		r.store("c1", "engine", fmt.Sprint(stored))
	}
	if got := c.waitFor(t, stored); !slices.Equal(got, sequenceRange(1, uint64(stored))) {
		t.Fatalf("got %v", got)
	}
	if got := r.fanout.Stats(); got.Mended != 0 || got.Doubles != 0 {
		t.Fatalf("%+v", got)
	}
	if n := r.stream.checkCount("status.c1.engine"); n < 10 {
		t.Fatalf("checked %d times", n)
	}
}

// If the subscriber's position stayed fixed, retention would eventually pass it and cause a
// false truncation notice.
func TestSubscriberAheadOfTopicGoesLiveAfterCheck(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never, TailBytes: -1})
	r.subscribe("status.c1.*", "", newCollector())
	r.store("c1", "engine", "1")
	r.store("c2", "engine", "2")
	s := r.subscribeAfter("status.c1.*", newCollector(), streampos.Position{Epoch: r.epoch(), After: 2})
	testkit.Eventually(t, "the replay starts", func() bool { return r.fanout.Stats().Misses == 1 })
	testkit.Eventually(t, "the replay has finished", func() bool { return r.fanout.Stats().CatchingUp == 0 })
	r.store("c2", "engine", "3")
	r.fanout.CheckAll()
	r.waitLive(s)
	if p, ok := r.fanout.Place(s); !ok || p.After != 3 {
		t.Errorf("position is %v", p)
	}
}

func TestSubscribeFailsWhileStreamIsUnavailable(t *testing.T) {
	t.Parallel()
	errDown := errors.New("the stream is away")
	r := newFixture(t, fanout.Options{RepairAttempts: 2, RetryWait: time.Millisecond})
	r.stream.setPositionsErr(errDown)
	if _, err := r.fanout.Subscribe(t.Context(), "status.c1.engine", "", "1", newCollector()); !errors.Is(err, errDown) {
		t.Errorf("err = %v", err)
	}
	if n := r.stream.checkCount("status.c1.engine"); n != 2 {
		t.Errorf("%d attempts", n)
	}
	// A subject that spans conversations has no position, so it does not need the stream.
	all := newCollector()
	s := r.subscribe("status.*.*", "", all)
	if _, ok := r.fanout.Place(s); ok {
		t.Error("a subject that spans conversations has a position")
	}
	if _, err := r.fanout.SubscribeAfter(t.Context(), "status.*.*", "1", newCollector(), streampos.Position{}); !errors.Is(err, fanout.ErrNotResumable) {
		t.Errorf("err = %v", err)
	}
	r.store("c1", "engine", "1")
	r.store("c2", "engine", "2")
	all.waitFor(t, 2)
	r.dropLive("status.*.*", func() { r.store("c1", "engine", "3") })
	r.store("c1", "engine", "4") // reveals the gap
	if got := all.waitFor(t, 4); !slices.Equal(got, sequenceRange(1, 4)) {
		t.Errorf("got %v", got)
	}
	r.stream.setPositionsErr(nil)
	r.subscribe("status.c1.engine", "", newCollector())
	if n := r.fanout.Stats().Topics; n != 2 {
		t.Errorf("%d topics", n)
	}
}

func TestCheckAdvancesPositionOfQuietTopic(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: 10 * time.Millisecond})
	idle := r.subscribe("status.c1.*", "", newCollector())
	r.subscribe("status.c2.engine", "", newCollector())
	for range 10 {
		r.store("c2", "engine", "x")
	}
	testkit.Eventually(t, "the check", func() bool { p, _ := r.fanout.Place(idle); return p.After == 10 && p.Seen == nil })
}

func TestCheckConcurrencyIsLimited(t *testing.T) {
	t.Parallel()
	const topics = 300
	r := newFixture(t, fanout.Options{CheckEvery: never})
	r.store("c0", "engine", "x")
	for i := range topics {
		r.subscribe(fmt.Sprintf("status.c%d.engine", i), "", newCollector())
	}
	if err := r.admin.Publish("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.STATUS", nil); err != nil {
		t.Fatal(err)
	}
	for i := range topics {
		testkit.Eventually(t, "a check", func() bool { return r.stream.checkCount(fmt.Sprintf("status.c%d.engine", i)) >= 2 })
	}
	if r.stream.maxConcurrent > fanout.MaxConcurrentChecks {
		t.Fatalf("%d concurrent checks", r.stream.maxConcurrent)
	}
}
