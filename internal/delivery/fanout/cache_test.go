package fanout_test

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// keep has topics kept for as long as a test may take.
func keepIdleOptions() fanout.Options { return fanout.Options{Keep: never} }

// leave has one be on the subject and go, and returns where it was.
func (r *fixture) openIdleTopic(subject string) streampos.Position {
	r.t.Helper()
	s := r.subscribe(subject, "", newCollector())
	defer r.fanout.Unsubscribe(s)
	p, ok := r.fanout.Place(s)
	if !ok {
		r.t.Fatalf("%s has no place", subject)
	}
	return p
}

// settled waits until the topic has passed all that is stored.
func (r *fixture) waitTopicCurrent(subject string) {
	r.t.Helper()
	s := r.subscribe(subject, "", newCollector())
	r.waitDelivered(s)
	r.fanout.Unsubscribe(s)
}

// fromMemory says whether the next ones who come back are served without the stream.
func (r *fixture) servedFromCache(do func()) bool {
	r.t.Helper()
	before := r.fanout.Stats()
	replays := r.stream.replayCount()
	do()
	var after fanout.Stats
	testkit.Eventually(r.t, "somebody was served", func() bool {
		after = r.fanout.Stats()
		return after.Hits > before.Hits || after.Misses > before.Misses && r.stream.replayCount() > replays
	})
	if after.Hits > before.Hits && (after.Misses > before.Misses || r.stream.replayCount() > replays) {
		r.t.Fatalf("%+v, then %+v; %d replays", before, after, r.stream.replayCount()-replays)
	}
	return after.Hits > before.Hits
}

func TestResumeIsServedFromCache(t *testing.T) {
	t.Parallel()
	for _, subject := range []string{"status.c1.engine", "status.c1.*"} {
		t.Run(subject, func(t *testing.T) {
			r := newFixture(t, keepIdleOptions())
			r.store("c1", "engine", "1")
			r.store("c2", "engine", "2")
			pos := r.openIdleTopic(subject)
			if got := r.fanout.Stats(); got.Topics != 1 || got.Kept != 1 {
				t.Fatalf("%+v", got)
			}
			for i := range 5 {
				r.store("c1", "engine", fmt.Sprint(i+3))
				r.store("c2", "engine", "not theirs")
			}
			r.waitTopicCurrent(subject)
			c := newCollector()
			if !r.servedFromCache(func() {
				s := r.subscribeAfter(subject, c, pos)
				if !s.Live() {
					t.Error("it still catches up")
				}
				if got, _ := r.fanout.Place(s); got.After < 11 && got.Seen["status.c1.engine"] != 11 {
					t.Errorf("it is at %+v", got)
				}
			}) {
				t.Fatal("from the stream")
			}
			r.store("c1", "engine", "live")
			if got := c.waitFor(t, 6); !slices.Equal(got, []uint64{3, 5, 7, 9, 11, 13}) {
				t.Fatalf("got %v", got)
			}
			for i, m := range c.all {
				if m.Replayed != (m.Sequence < 13) || m.Epoch != r.epoch() || m.Header.Get("Nats-Sequence") != fmt.Sprint(m.Sequence) {
					t.Errorf("%d: replayed %v, epoch %q, %v", m.Sequence, m.Replayed, m.Epoch, m.Header)
				}
				if i > 0 && m.Header.Get("Nats-Last-Sequence") != fmt.Sprint(m.Sequence-2) {
					t.Errorf("%d stands behind %q", m.Sequence, m.Header.Get("Nats-Last-Sequence"))
				}
			}
			if got := r.fanout.Stats(); got.Recalled != 5 || got.Kept != 0 || got.Tail.Statuses != 6 || got.Tail.Bytes < 6*100 {
				t.Errorf("%+v", got)
			}
		})
	}
}

func TestResumeAtEndDoesNotReadStream(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	r.store("c1", "engine", "1")
	pos := r.openIdleTopic("status.c1.*")
	if !r.servedFromCache(func() { r.subscribeAfter("status.c1.*", newCollector(), pos) }) {
		t.Error("from the stream")
	}
}

// A place has what is behind its After on single subjects.
func TestCacheSkipsSeenStatuses(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	pos := r.openIdleTopic("status.c1.*")
	for i := range 6 {
		r.store("c1", []string{"engine", "tool"}[i%2], fmt.Sprint(i+1))
	}
	r.waitTopicCurrent("status.c1.*")
	pos.Seen = map[string]uint64{"status.c1.engine": 3}
	c := newCollector()
	if !r.servedFromCache(func() { r.subscribeAfter("status.c1.*", c, pos) }) {
		t.Fatal("from the stream")
	}
	if got := c.waitFor(t, 4); !slices.Equal(got, []uint64{2, 4, 5, 6}) {
		t.Fatalf("got %v", got)
	}
}

func TestCacheMissReadsStream(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		opts fanout.Options
		do   func(r *fixture, p streampos.Position) streampos.Position
	}{
		{"nothing is remembered", fanout.Options{Keep: never, TailBytes: -1}, nil},
		{"it is more than is remembered", fanout.Options{Keep: never, MaxTail: 4}, nil},
		{"it is older than the topic", keepIdleOptions(), func(_ *fixture, p streampos.Position) streampos.Position { p.After = 0; return p }},
		{"it is of an unknown epoch", keepIdleOptions(), func(_ *fixture, p streampos.Position) streampos.Position { p.Epoch = ""; return p }},
		{"retention has dropped some of it", keepIdleOptions(), func(r *fixture, p streampos.Position) streampos.Position {
			r.purgeBelow(8)
			r.fanout.CheckEpoch()
			return p
		}},
		{"the stream cannot be asked what it has", keepIdleOptions(), func(r *fixture, p streampos.Position) streampos.Position {
			r.stream.setStateErr(errors.New("the stream is away"))
			r.fanout.CheckEpoch()
			return p
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newFixture(t, c.opts)
			r.store("c1", "engine", "1")
			r.store("c1", "engine", "2")
			pos := r.openIdleTopic("status.c1.engine")
			for i := range 10 {
				r.store("c1", "engine", fmt.Sprint(i+3))
			}
			r.waitTopicCurrent("status.c1.engine")
			if c.do != nil {
				pos = c.do(r, pos)
			}
			got := newCollector()
			if r.servedFromCache(func() {
				r.subscribeAfter("status.c1.engine", got, pos)
				got.wait(t, "the last one", func(c *collector) bool { return slices.Contains(c.seqs, 12) })
			}) {
				t.Fatal("from memory")
			}
			first := max(pos.After+1, 1)
			if c.name == "retention has dropped some of it" {
				first = 8
				if truncated := got.truncations(); !maps.Equal(truncated, map[uint64]string{8: "8"}) {
					t.Errorf("told %v", truncated)
				}
			}
			if !slices.Equal(got.seqs, sequenceRange(first, 12)) {
				t.Fatalf("got %v", got.seqs)
			}
		})
	}
}

func TestLargeCacheReplayIsPaced(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	pos := r.openIdleTopic("status.c1.*")
	const stored = 200
	for i := range stored {
		r.store("c1", []string{"engine", "tool"}[i%2], strings.Repeat("x", 1000))
	}
	r.waitTopicCurrent("status.c1.*")
	g := newPacedCollector()
	var s *fanout.Subscription
	if !r.servedFromCache(func() {
		s = r.subscribeAfter("status.c1.*", g, pos)
		<-g.waiting
		if got := len(g.sequences()); got != 0 {
			t.Errorf("%d came before it was ready", got)
		}
		g.proceed <- nil
		g.collector.wait(t, "the first part", func(c *collector) bool { return len(c.seqs) > 0 })
		if got := len(g.sequences()); got > 16 {
			t.Errorf("%d came at once", got)
		}
		r.store("c1", "engine", "meanwhile")
		close(g.proceed)
		r.waitLive(s)
	}) {
		t.Fatal("from the stream")
	}
	r.store("c1", "engine", "live")
	if got := g.waitFor(t, stored+2); !slices.Equal(got, sequenceRange(1, stored+2)) {
		t.Fatalf("got %v", got)
	}
}

func TestReplayFallsBackToStreamAfterCacheEviction(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: never, MaxTail: 100})
	pos := r.openIdleTopic("status.c1.engine")
	for i := range 100 {
		r.store("c1", "engine", fmt.Sprint(i))
	}
	r.waitTopicCurrent("status.c1.engine")
	g := newPacedCollector()
	s := r.subscribeAfter("status.c1.engine", g, pos)
	g.proceed <- nil
	g.collector.wait(t, "the first part", func(c *collector) bool { return len(c.seqs) == 64 })
	<-g.waiting
	for i := range 100 { // all of memory is newer now
		r.store("c1", "engine", fmt.Sprint(i))
	}
	r.waitTopicCurrent("status.c1.engine")
	close(g.proceed)
	r.waitLive(s)
	if got := g.waitFor(t, 200); !slices.Equal(got, sequenceRange(1, 200)) {
		t.Fatalf("got %v", got)
	}
	if got := r.fanout.Stats(); got.Hits != 0 || got.Misses != 1 || got.Recalled != 64 {
		t.Errorf("%+v", got)
	}
}

func TestResumeReportsTruncationFoundByGapRecovery(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: never, CheckEvery: never})
	existing := newCollector()
	r.subscribe("status.c1.*", "", existing)
	r.store("c1", "engine", "1")
	existing.waitFor(t, 1)
	p := streampos.Position{Epoch: r.epoch(), After: 1}
	r.dropLive("status.c1.*", func() {
		r.store("c1", "engine", "2")
		r.store("c1", "engine", "3")
		r.store("c1", "tool", "4")
	})
	r.purgeBelow(3)
	r.store("c1", "tool", "5") // shows a hole; the other one is found by asking
	existing.waitFor(t, 4)
	c := newCollector()
	s := r.subscribeAfter("status.c1.*", c, p)
	r.waitLive(s)
	if got := c.waitFor(t, 3); !slices.Equal(got, []uint64{3, 4, 5}) {
		t.Fatalf("got %v", got)
	}
	if truncated := c.truncations(); !maps.Equal(truncated, map[uint64]string{3: "3"}) {
		t.Errorf("told %v", truncated)
	}
}

// The stream would have had it, and memory does not.
func TestCacheHitTriggersCheck(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: never, CheckEvery: never})
	existing := newCollector()
	r.subscribe("status.c1.*", "", existing)
	pos := r.openIdleTopic("status.c1.*")
	r.dropLive("status.c1.*", func() { r.store("c1", "engine", "1") })
	r.store("c1", "tool", "2")
	existing.waitFor(t, 1)
	c := newCollector()
	if !r.servedFromCache(func() { r.subscribeAfter("status.c1.*", c, pos) }) {
		t.Fatal("from the stream")
	}
	if got := c.waitFor(t, 2); !slices.Equal(got, []uint64{2, 1}) {
		t.Errorf("got %v", got)
	}
	existing.waitFor(t, 2)
}

func TestDeletedStatusesAreNotServedFromCache(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		request func(r *fixture) (subject, body string)
		left    []uint64
	}{
		{"all of it", func(*fixture) (string, string) { return "PURGE", `` }, nil},
		{"all up to a sequence", func(*fixture) (string, string) { return "PURGE", `{"seq":4}` }, []uint64{4, 5, 6}},
		{"a conversation", func(*fixture) (string, string) { return "PURGE", `{"filter":"status.c1.>"}` }, nil},
		{"a category everywhere", func(*fixture) (string, string) { return "PURGE", `{"filter":"status.*.engine"}` }, []uint64{2, 4, 6}},
		{"a single one", func(*fixture) (string, string) { return "MSG.DELETE", `{"seq":3}` }, []uint64{1, 2, 4, 5, 6}},
	} {
		t.Run(c.name, func(t *testing.T) {
			const permission = `publish: { allow: ["$JS.API.STREAM.PURGE.STATUS"`
			r := newFixtureWithConfig(t, fanout.Options{Keep: never, CheckEvery: 100 * time.Millisecond}, permission, permission+`, "$JS.API.STREAM.MSG.DELETE.STATUS"`)
			pos := r.openIdleTopic("status.c1.*")
			for i := range 6 {
				r.store("c1", []string{"engine", "tool"}[i%2], fmt.Sprint(i+1))
			}
			r.waitTopicCurrent("status.c1.*")
			verb, body := c.request(r)
			reply, err := r.admin.Request("$JS.API.STREAM."+verb+".STATUS", []byte(body), testkit.WaitLimit)
			if err != nil || !strings.Contains(string(reply.Data), `"success":true`) {
				t.Fatalf("%s %v", reply.Data, err)
			}
			r.flush() // behind the order
			testkit.Eventually(t, "the order is heard", func() bool { return r.fanout.Stats().Tail.Statuses == 0 })
			got := newCollector()
			s := r.subscribeAfter("status.c1.*", got, pos)
			r.waitDelivered(s) // it has what is left
			r.store("c1", "engine", "7")
			got.waitFor(t, len(c.left)+1)
			if want := append(c.left, 7); !slices.Equal(got.seqs, want) {
				t.Fatalf("got %v, want %v", got.seqs, want)
			}
			// It remembers again what comes behind it.
			r.fanout.Unsubscribe(s)
			testkit.Eventually(t, "it is served from memory again", func() bool {
				p := r.openIdleTopic("status.c1.*")
				r.store("c1", "engine", "later")
				r.waitTopicCurrent("status.c1.*")
				last := newCollector()
				return r.servedFromCache(func() {
					s := r.subscribeAfter("status.c1.*", last, p)
					last.waitFor(t, 1)
					r.fanout.Unsubscribe(s)
				})
			})
		})
	}
}

// An operator may be allowed to purge, and is in another account.
func TestOperatorPurgeInvalidatesCache(t *testing.T) {
	t.Parallel()
	const (
		exported = `{ service: "$JS.API.STREAM.INFO.STATUS", accounts: [OPS] }`
		imported = `{ service: { account: STATUS, subject: "$JS.API.STREAM.INFO.STATUS" } }`
		allowed  = `"$JS.API.STREAM.MSG.GET.*", "$JS.API.DIRECT.GET.>"`
		purge    = "$JS.API.STREAM.PURGE.STATUS"
	)
	r := newFixtureWithConfig(t, keepIdleOptions(),
		exported, exported+"\n"+strings.ReplaceAll(exported, "$JS.API.STREAM.INFO.STATUS", purge),
		imported, imported+"\n"+strings.ReplaceAll(imported, "$JS.API.STREAM.INFO.STATUS", purge),
		allowed, allowed+`, "`+purge+`"`)
	pos := r.openIdleTopic("status.c1.engine")
	r.store("c1", "engine", "1")
	r.waitTopicCurrent("status.c1.engine")
	if reply, err := r.operator().Request(purge, nil, testkit.WaitLimit); err != nil || !strings.Contains(string(reply.Data), `"success":true`) {
		t.Fatalf("%v %v", reply, err)
	}
	testkit.Eventually(t, "the order is heard", func() bool { return r.fanout.Stats().Tail.Statuses == 0 })
	r.store("c1", "engine", "2")
	c := newCollector()
	r.subscribeAfter("status.c1.engine", c, pos)
	if got := c.waitFor(t, 1); !slices.Equal(got, []uint64{2}) {
		t.Fatalf("got %v", got)
	}
}

func TestCacheIsDisabledIfDeletionsAreNotObservable(t *testing.T) {
	t.Parallel()
	log := &logtest.Log{}
	opts := keepIdleOptions()
	opts.Logger = slog.New(slog.NewTextHandler(log, nil))
	r := newFixtureWithConfig(t, opts, `"$JS.API.STREAM.PURGE.STATUS", "$JS.API.STREAM.MSG.DELETE.STATUS"] } } }`, `"$JS.API.STREAM.PURGE.STATUS"] } } }`)
	testkit.Eventually(t, "it is told", func() bool { return log.Count("the fan-out cannot observe deletions") == 1 })
	pos := r.openIdleTopic("status.c1.engine")
	r.store("c1", "engine", "1")
	r.waitTopicCurrent("status.c1.engine")
	c := newCollector()
	if r.servedFromCache(func() { r.subscribeAfter("status.c1.engine", c, pos); c.waitFor(t, 1) }) {
		t.Error("from memory")
	}
}

func TestPurgeKeepsOtherConversationsCached(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	pos := r.openIdleTopic("status.c1.engine")
	r.openIdleTopic("status.c2.engine")
	r.store("c1", "engine", "1")
	r.store("c2", "engine", "2")
	r.waitTopicCurrent("status.c1.engine")
	r.waitTopicCurrent("status.c2.engine")
	if _, err := r.admin.Request("$JS.API.STREAM.PURGE.STATUS", []byte(`{"filter":"status.c2.*"}`), testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	testkit.Eventually(t, "the order is heard", func() bool { return r.fanout.Stats().Tail.Statuses == 1 })
	c := newCollector()
	if !r.servedFromCache(func() { r.subscribeAfter("status.c1.engine", c, pos) }) {
		t.Error("from the stream")
	}
	c.waitFor(t, 1)
}

func TestSilentlyDroppedPurgeClearsCache(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: never, CheckEvery: never})
	r.openIdleTopic("status.c1.engine")
	r.openIdleTopic("status.c2.engine")
	r.store("c1", "engine", "1")
	testkit.Eventually(t, "it is remembered", func() bool { return r.fanout.Stats().Tail.Statuses == 1 })
	r.live.SetErrorHandler(nil) // as for each one that is dropped behind the first
	fanout.WithTopicLocked(r.fanout.Topic("status.c2.engine"), func() {
		for _, c := range append(slices.Repeat([]string{"c2"}, 100), "c1") {
			if _, err := r.admin.Request("$JS.API.STREAM.PURGE.STATUS", fmt.Appendf(nil, `{"filter":"status.%s.*"}`, c), testkit.WaitLimit); err != nil {
				t.Fatal(err)
			}
		}
		r.flush()
	})
	testkit.Eventually(t, "it is forgotten", func() bool { return r.fanout.Stats().Tail.Statuses == 0 })
}

func TestReconnectClearsCache(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: never, CheckEvery: never})
	pos := r.openIdleTopic("status.c1.engine")
	r.store("c1", "engine", "1")
	r.waitTopicCurrent("status.c1.engine")
	if err := r.live.ForceReconnect(); err != nil {
		t.Fatal(err)
	}
	// An order that was given meanwhile would not have been heard.
	testkit.Eventually(t, "it is forgotten", func() bool { return r.fanout.Stats().Tail.Statuses == 0 })
	c := newCollector()
	if r.servedFromCache(func() { r.subscribeAfter("status.c1.engine", c, pos); c.waitFor(t, 1) }) {
		t.Error("from memory")
	}
}
