package latest_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// fixture is a fake stream and external directory, with which a test can lose statuses and fail
// lookups. A user owns the listed conversations whose ids start with the user's name.
type fixture struct {
	t   testing.TB
	nc  *nats.Conn
	hub *latest.Hub

	mu       sync.Mutex
	epoch    string
	stored   []history.Message
	listed   []status.ConversationID
	denied   map[status.ConversationID]bool
	failing  bool
	checks   int
	slow     status.ConversationID // its checks hang
	deletion cutoff.Cutoff
}

func newFixture(t testing.TB, listed ...status.ConversationID) *fixture {
	s, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true, NoLog: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Shutdown)
	w := &fixture{t: t, epoch: "first", listed: listed, denied: map[status.ConversationID]bool{}}
	if w.nc, err = nats.Connect("", nats.InProcessServer(s), nats.Timeout(testkit.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.nc.Close)
	w.hub = latest.New(latest.Deps{Conn: w.nc, Stream: w, Directory: w, Key: strings.ToLower, Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(func() { _ = w.hub.Stop(context.Background()) })
	return w
}

func (w *fixture) withLock(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

func (w *fixture) OfUser(_ context.Context, u status.UserID, limit int) (ids []status.ConversationID, _ error) {
	w.withLock(func() {
		for _, c := range w.listed {
			if strings.HasPrefix(string(c), string(u)) && len(ids) < limit {
				ids = append(ids, c)
			}
		}
	})
	return ids, nil
}

func (w *fixture) Admits(_ context.Context, c status.ConversationID, _ status.UserID) (ok bool, err error) {
	isSlow := false
	w.withLock(func() {
		isSlow = c == w.slow
		w.checks++
		ok = !w.denied[c]
		if w.failing {
			err = errors.New("the directory is down")
		}
	})
	if isSlow {
		<-w.t.Context().Done()
		return false, context.Canceled
	}
	return ok, err
}

func (w *fixture) State(context.Context) (s history.State, _ error) {
	w.withLock(func() { s = history.State{Epoch: w.epoch, First: 1, Last: uint64(len(w.stored))} })
	return s, nil
}

func (w *fixture) Range(_ context.Context, from uint64) (ms []history.Message, _ error) {
	w.withLock(func() { ms = slices.Clone(w.stored[min(int(from)-1, len(w.stored)):]) })
	return ms, nil
}

func (w *fixture) LastOf(_ context.Context, ids []status.ConversationID) (ms []history.Message, _ error) {
	w.withLock(func() {
		for _, m := range w.stored {
			if c, _ := status.ConversationOf(m.Subject); slices.Contains(ids, c) {
				ms = append(ms, m)
			}
		}
	})
	return ms, nil
}

// store stores a status without republishing it.
func (w *fixture) store(subject, text string) (m history.Message) {
	w.withLock(func() {
		m = history.Message{Subject: "status." + subject, Sequence: uint64(len(w.stored) + 1), Data: fmt.Appendf(nil, `{"text":%q}`, text)}
		w.stored = append(w.stored, m)
	})
	return m
}

// publish stores and republishes a status. The optional last argument is the value of
// status.HeaderRun.
func (w *fixture) publish(subject, text string, run ...string) {
	m := w.store(subject, text)
	header := nats.Header{nats.JSSequence: {strconv.FormatUint(m.Sequence, 10)}, status.HeaderRun: run}
	if err := w.nc.PublishMsg(&nats.Msg{Subject: m.Subject, Header: header, Data: m.Data}); err != nil {
		w.t.Fatal(err)
	}
}

// waitDispatched waits until the hub has dispatched everything that was published.
func (w *fixture) waitDispatched() {
	w.publish("other.info", "marker")
	state, _ := w.State(context.Background())
	testkit.Eventually(w.t, "statuses are dispatched", func() bool { return w.hub.Heard() >= state.Last })
}

type client struct {
	*latest.Feed
	t      testing.TB
	events chan string
	full   atomic.Bool
}

func (w *fixture) open(user status.UserID, limit int) *client {
	c := &client{t: w.t, events: make(chan string, 256)}
	var err error
	if c.Feed, err = w.hub.Open(w.t.Context(), latest.Request{User: user, Limit: limit}, c); err != nil {
		w.t.Fatal(err)
	}
	c.Start()
	return c
}

func (c *client) HasRoom() bool                         { return !c.full.Load() }
func (*client) MaySeeRuns(c status.ConversationID) bool { return c != "a-hidden" }

func (*client) MayReceive(subject string) bool { return !strings.HasSuffix(subject, ".secret") }

func (c *client) Send(e latest.Event) {
	var v struct {
		Type, Conversation string
		Runs               []struct{ State string }
		Truncated, Partial bool
		Status             struct{ Text string }
	}
	if err := json.Unmarshal(e.JSON, &v); err != nil || v.Type != e.Type {
		c.t.Errorf("%s event %s: %v", e.Type, e.JSON, err)
	}
	if v.Truncated {
		v.Type += " truncated"
	}
	for _, r := range v.Runs {
		v.Type += " " + r.State
	}
	if v.Partial {
		v.Type += " partial"
	}
	c.events <- strings.TrimSpace(v.Type + " " + v.Conversation + " " + v.Status.Text)
}

func (c *client) expect(events ...string) {
	c.t.Helper()
	for _, want := range events {
		select {
		case got := <-c.events:
			if got != want {
				c.t.Fatalf("got %q, want %q", got, want)
			}
		case <-time.After(testkit.WaitLimit):
			c.t.Fatalf("timed out waiting for %q", want)
		}
	}
}

func TestLostStatusesAreReadFromStream(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a1")
	c := w.open("a", 10)
	c.expect("empty a1", "ready")
	w.store("a1.error", "before another")
	w.publish("a1.error", "live")
	c.expect("status a1 before another", "status a1 live")
	w.store("a1.info", "the last of all")
	c.expect("status a1 the last of all")
}

func TestFeedReloadsAfterStreamIsRecreated(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a1", "a2")
	w.store("a2.info", "old")
	w.store("a1.info", "old")
	c := w.open("a", 10)
	c.expect("status a1 old", "status a2 old", "ready")
	w.withLock(func() { w.epoch, w.stored = "second", nil })
	c.expect("empty a1", "empty a2")
	w.publish("a1.info", "new")
	c.expect("status a1 new")
}

func TestDirectoryChangePausesStatusesUntilChecked(t *testing.T) {
	t.Parallel()
	for name, change := range map[string][2]string{"conversation": {"A1", ""}, "user": {"", "A"}, "everything": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, "a1")
			c := w.open("a", 10)
			c.expect("empty a1", "ready")
			for _, lost := range []bool{false, true} {
				w.withLock(func() { w.failing, w.denied["a1"] = true, lost })
				w.hub.Changed(status.ConversationID(change[0]), status.UserID(change[1]))
				w.publish("a1.error", "one")
				w.publish("a1.info", "two")
				w.waitDispatched()
				if len(c.events) > 0 {
					t.Fatalf("got %q before the directory answered", <-c.events)
				}
				w.withLock(func() { w.failing = false })
				if !lost {
					c.expect("status a1 one", "status a1 two")
				}
			}
			c.expect("removed a1")
		})
	}
}

// useGates replaces the hub with one whose directory need not report its changes.
func (w *fixture) useGates() {
	w.hub = latest.New(latest.Deps{
		Conn: w.nc, Stream: w, Directory: w, Logger: slog.New(slog.DiscardHandler),
		ConfirmedUntil: func(began time.Time) time.Time { return began.Add(time.Hour) },
		Cutoff: func(status.ConversationID) (limit cutoff.Cutoff) {
			w.withLock(func() { limit = w.deletion })
			return limit
		},
	})
}

func TestPausedStatusIsNotSentAfterItsDeletion(t *testing.T) {
	t.Parallel()
	for name, report := range map[string]func(*fixture){
		"conversation": func(w *fixture) { w.withLock(func() { w.deletion.Statuses = 1 }) },
		"restore":      func(w *fixture) { w.hub.Restored() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixture(t, "a1")
			w.useGates()
			c := w.open("a", 10)
			c.expect("empty a1", "ready")
			w.withLock(func() { w.failing = true })
			w.hub.Changed("a1", "")
			w.publish("a1.error", "deleted")
			w.waitDispatched()
			w.withLock(func() { w.stored[0].Subject = "status.other.info" })
			report(w)
			w.withLock(func() { w.failing = false })
			c.expect("empty a1")
		})
	}
}

func TestSlowCheckDelaysOnlyItsOwnConversationInFeeds(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a1", "a2")
	w.useGates()
	var clients []*client
	for range 6 {
		c := w.open("a", 10)
		c.expect("empty a1", "empty a2", "ready")
		clients = append(clients, c)
	}
	w.withLock(func() { w.slow, w.checks = "a1", 0 })
	w.hub.Changed("a1", "")
	testkit.Eventually(t, "checks hang", func() (ok bool) { w.withLock(func() { ok = w.checks > 1 }); return ok })
	w.hub.Changed("a2", "")
	w.publish("a2.info", "hi")
	for _, c := range clients {
		c.expect("status a2 hi")
	}
}

func TestGlobalChangeSkipsChecksOfIdleConversations(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a1", "a2")
	c := w.open("a", 10)
	c.expect("empty a1", "empty a2", "ready")
	w.withLock(func() { w.listed, w.checks = w.listed[:1], 0 })
	w.hub.Changed("", "")
	c.expect("removed a2")
	w.withLock(func() {
		if w.checks != 0 {
			t.Errorf("the directory got %d access checks", w.checks)
		}
	})
	w.publish("a1.info", "still delivered")
	c.expect("status a1 still delivered")
}

func TestRecheckFindsUnreportedChanges(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a1")
	c := w.open("a", 10)
	c.expect("empty a1", "ready")
	w.withLock(func() { w.denied["a1"], w.listed = true, append(w.listed, "a2") })
	c.Recheck()
	c.expect("removed a1", "empty a2")
}

func TestFeedOmitsDeniedAndDuplicateEntries(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a1", "a1", "a2")
	w.denied["a2"] = true
	w.store("a1.info", "allowed")
	w.store("a1.secret", "denied by the grant")
	w.store("a2.info", "denied by the directory")
	c := w.open("a", 2)
	c.expect("status a1 allowed", "ready")
	w.publish("a1.secret", "denied by the grant")
	w.waitDispatched()
	w.publish("a1.error", "next")
	c.expect("status a1 next")
}

func TestSlowClientGetsOnlyLastStatus(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a1")
	c := w.open("a", 10)
	c.expect("empty a1", "ready")
	c.full.Store(true)
	for i := range 50 {
		w.publish("a1.info", strconv.Itoa(i))
	}
	w.waitDispatched()
	c.full.Store(false)
	c.expect("status a1 49")
}

func TestFeedKeepsRunEventsAndMarksDeltas(t *testing.T) {
	t.Parallel()
	w := newFixture(t, "a1")
	c := w.open("a", 10)
	c.expect("empty a1", "ready")
	c.full.Store(true)
	w.publish("a1.workflow", "started", status.RunHeaderEvent)
	w.publish("a1.workflow", "asked", status.RunHeaderEvent)
	w.publish("a1.engine", "first", status.RunHeaderDelta)
	w.publish("a1.engine", "second", status.RunHeaderDelta)
	w.waitDispatched()
	c.full.Store(false)
	c.expect("status a1 started", "status a1 asked", "status partial a1 second")
}

func TestUpstreamClosesWithLastFeed(t *testing.T) {
	t.Parallel()
	w := newFixture(t)
	first, second := w.open("a", 10), w.open("b", 10)
	first.expect("ready")
	if n := w.nc.NumSubscriptions(); n != 1 {
		t.Errorf("two feeds have %d upstream subscriptions", n)
	}
	first.Close()
	second.Close()
	testkit.Eventually(w.t, "the upstream subscription is closed", func() bool { return w.nc.NumSubscriptions() == 0 })
}

// BenchmarkFeedMemory reports the heap and stack of a user's feed of 200 conversations.
func BenchmarkFeedMemory(b *testing.B) {
	const users, conversations = 50, 200
	used := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapInuse + m.StackInuse)
	}
	for b.Loop() {
		w := newFixture(b)
		for i := range users * conversations {
			id := fmt.Sprintf("u%02d-%032d", i%users, i)
			w.listed = append(w.listed, status.ConversationID(id))
			w.store(id+".info", "text")
		}
		before := used()
		for u := range users {
			c := w.open(status.UserID(fmt.Sprintf("u%02d", u)), conversations)
			for <-c.events != "ready" {
			}
		}
		b.ReportMetric((used()-before)/users/1024, "KiB/user")
	}
}
