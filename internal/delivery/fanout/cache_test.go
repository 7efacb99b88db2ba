//go:build integration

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
					t.Error("subscription is still catching up")
				}
				if got, _ := r.fanout.Place(s); got.After < 11 && got.Seen["status.c1.engine"] != 11 {
					t.Errorf("position is %+v", got)
				}
			}) {
				t.Fatal("not served from the cache")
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
					t.Errorf("status %d has Nats-Last-Sequence %q", m.Sequence, m.Header.Get("Nats-Last-Sequence"))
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
		t.Error("not served from the cache")
	}
}

// Position.Seen covers statuses beyond After on individual subjects.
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
		t.Fatal("not served from the cache")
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
		{"cache disabled", fanout.Options{Keep: never, TailBytes: -1}, nil},
		{"more statuses than the cache holds", fanout.Options{Keep: never, MaxTail: 4}, nil},
		{"position older than the topic", keepIdleOptions(), func(_ *fixture, p streampos.Position) streampos.Position { p.After = 0; return p }},
		{"unknown epoch", keepIdleOptions(), func(_ *fixture, p streampos.Position) streampos.Position { p.Epoch = ""; return p }},
		{"removed by retention", keepIdleOptions(), func(r *fixture, p streampos.Position) streampos.Position {
			r.purgeBelow(8)
			r.fanout.CheckEpoch()
			return p
		}},
		{"stream state unavailable", keepIdleOptions(), func(r *fixture, p streampos.Position) streampos.Position {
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
				t.Fatal("served from the cache")
			}
			first := max(pos.After+1, 1)
			if c.name == "removed by retention" {
				first = 8
				if truncated := got.truncations(); !maps.Equal(truncated, map[uint64]string{8: "8"}) {
					t.Errorf("got truncation notices %v", truncated)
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
			t.Errorf("%d statuses arrived before the receiver was ready", got)
		}
		g.proceed <- nil
		g.collector.wait(t, "the first part", func(c *collector) bool { return len(c.seqs) > 0 })
		if got := len(g.sequences()); got > 16 {
			t.Errorf("%d statuses arrived in one batch", got)
		}
		r.store("c1", "engine", "meanwhile")
		close(g.proceed)
		r.waitLive(s)
	}) {
		t.Fatal("not served from the cache")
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
	for i := range 100 { // evicts all statuses that the receiver still needs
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
	r.store("c1", "tool", "5") // reveals one gap; a check finds the other
	existing.waitFor(t, 4)
	c := newCollector()
	s := r.subscribeAfter("status.c1.*", c, p)
	r.waitLive(s)
	if got := c.waitFor(t, 3); !slices.Equal(got, []uint64{3, 4, 5}) {
		t.Fatalf("got %v", got)
	}
	if truncated := c.truncations(); !maps.Equal(truncated, map[uint64]string{3: "3"}) {
		t.Errorf("got truncation notices %v", truncated)
	}
}

// A replay from the stream would include the lost status, but the cache does not have it.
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
		t.Fatal("not served from the cache")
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
		{"whole stream", func(*fixture) (string, string) { return "PURGE", `` }, nil},
		{"up to a sequence", func(*fixture) (string, string) { return "PURGE", `{"seq":4}` }, []uint64{4, 5, 6}},
		{"a conversation", func(*fixture) (string, string) { return "PURGE", `{"filter":"status.c1.>"}` }, nil},
		{"one category in all conversations", func(*fixture) (string, string) { return "PURGE", `{"filter":"status.*.engine"}` }, []uint64{2, 4, 6}},
		{"single status", func(*fixture) (string, string) { return "MSG.DELETE", `{"seq":3}` }, []uint64{1, 2, 4, 5, 6}},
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
			r.flush() // the deletion request has arrived
			testkit.Eventually(t, "the cache is cleared", func() bool { return r.fanout.Stats().Tail.Statuses == 0 })
			got := newCollector()
			s := r.subscribeAfter("status.c1.*", got, pos)
			r.waitDelivered(s) // the remaining statuses have been delivered
			r.store("c1", "engine", "7")
			got.waitFor(t, len(c.left)+1)
			if want := append(c.left, 7); !slices.Equal(got.seqs, want) {
				t.Fatalf("got %v, want %v", got.seqs, want)
			}
			// Caching resumes for statuses stored after the deletion.
			r.fanout.Unsubscribe(s)
			testkit.Eventually(t, "the cache is used again", func() bool {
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

// Operators may be allowed to purge, and their requests come from another account.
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
	testkit.Eventually(t, "the cache is cleared", func() bool { return r.fanout.Stats().Tail.Statuses == 0 })
	r.store("c1", "engine", "2")
	c := newCollector()
	r.subscribeAfter("status.c1.engine", c, pos)
	if got := c.waitFor(t, 1); !slices.Equal(got, []uint64{2}) {
		t.Fatalf("got %v", got)
	}
}

// Nobody tells this node of the restore, which keeps the epoch.
func TestRestoredBackupInvalidatesCache(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	r.openIdleTopic("status.c1.engine")
	r.store("c1", "engine", "1")
	testkit.Eventually(t, "the status is cached", func() bool { return r.fanout.Stats().Tail.Statuses == 1 })
	r.stream.mu.Lock()
	r.stream.created = time.Now()
	r.stream.mu.Unlock()
	r.fanout.CheckEpoch()
	if got := r.fanout.Stats(); got.Tail.Statuses != 0 || got.Topics != 1 {
		t.Errorf("%d cached statuses and %d topics, want 0 and 1", got.Tail.Statuses, got.Topics)
	}
}

func TestCacheIsDisabledIfDeletionsAreNotObservable(t *testing.T) {
	t.Parallel()
	log := &logtest.Log{}
	opts := keepIdleOptions()
	opts.Logger = slog.New(slog.NewTextHandler(log, nil))
	r := newFixtureWithConfig(t, opts, `"$JS.API.STREAM.PURGE.STATUS", "$JS.API.STREAM.MSG.DELETE.STATUS"] } } }`, `"$JS.API.STREAM.PURGE.STATUS"] } } }`)
	testkit.Eventually(t, "the error is logged", func() bool { return log.Count("the fan-out cannot observe deletions") == 1 })
	pos := r.openIdleTopic("status.c1.engine")
	r.store("c1", "engine", "1")
	r.waitTopicCurrent("status.c1.engine")
	c := newCollector()
	if r.servedFromCache(func() { r.subscribeAfter("status.c1.engine", c, pos); c.waitFor(t, 1) }) {
		t.Error("served from the cache")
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
	testkit.Eventually(t, "the purged conversation is evicted", func() bool { return r.fanout.Stats().Tail.Statuses == 1 })
	c := newCollector()
	if !r.servedFromCache(func() { r.subscribeAfter("status.c1.engine", c, pos) }) {
		t.Error("not served from the cache")
	}
	c.waitFor(t, 1)
}

func TestSilentlyDroppedPurgeClearsCache(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: never, CheckEvery: never})
	r.openIdleTopic("status.c1.engine")
	r.openIdleTopic("status.c2.engine")
	r.store("c1", "engine", "1")
	testkit.Eventually(t, "the status is cached", func() bool { return r.fanout.Stats().Tail.Statuses == 1 })
	r.live.SetErrorHandler(nil) // nats.go reports only the first dropped message
	fanout.WithTopicLocked(r.fanout.Topic("status.c2.engine"), func() {
		for _, c := range append(slices.Repeat([]string{"c2"}, 100), "c1") {
			if _, err := r.admin.Request("$JS.API.STREAM.PURGE.STATUS", fmt.Appendf(nil, `{"filter":"status.%s.*"}`, c), testkit.WaitLimit); err != nil {
				t.Fatal(err)
			}
		}
		r.flush()
	})
	testkit.Eventually(t, "the cache is cleared", func() bool { return r.fanout.Stats().Tail.Statuses == 0 })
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
	// A purge during the disconnect would have gone unnoticed.
	testkit.Eventually(t, "the cache is cleared", func() bool { return r.fanout.Stats().Tail.Statuses == 0 })
	c := newCollector()
	if r.servedFromCache(func() { r.subscribeAfter("status.c1.engine", c, pos); c.waitFor(t, 1) }) {
		t.Error("served from the cache")
	}
}
