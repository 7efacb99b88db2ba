//go:build e2e

package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/testutil/proxytest"
)

// unmodifiedClients lists the NATS client libraries in clients.mjs.
var unmodifiedClients = []string{"@nats-io/nats-core", "nats.ws"}

// tabID is a unique connection name, in the format of crypto.randomUUID.
const tabID = "8f14e45f-ceea-467f-9575-6d1c1a9c7e21"

// followerEvent is one line of output from follower.mjs.
type followerEvent struct {
	Event     string
	Error     string
	On        string // the subject of the subscription
	Subject   string
	Sequence  uint64
	Text      string
	Truncated string
}

// follower is a client process that runs follower.mjs, and the events it has reported.
type follower struct {
	t testing.TB

	mu      sync.Mutex // guards the fields below
	lines   []followerEvent
	changed chan struct{}
}

// startFollower starts a follower as alice and waits until it has subscribed to the subjects.
func startFollower(t testing.TB, s *statuswire, servers, client, name string, subjects ...string) *follower {
	t.Helper()
	set, err := keys.Load(s.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	token, err := identity.Issue(set.TokenSecret, "alice", time.Hour, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	spec, err := json.Marshal(map[string]any{
		"servers": servers, "token": token, "client": client, "name": name, "subjects": subjects, "pingInterval": 1000,
	})
	if err != nil {
		t.Fatal(err)
	}
	f := &follower{t: t, changed: make(chan struct{})}
	startNode(t, f.read, "follower.mjs", string(spec))
	f.waitFor("it listens", func(all []followerEvent) bool { return len(all) > 0 })
	return f
}

func (f *follower) read(from io.Reader) error {
	lines := bufio.NewScanner(from)
	for lines.Scan() {
		var h followerEvent
		if err := json.Unmarshal(lines.Bytes(), &h); err != nil {
			h.Error = fmt.Sprintf("%v: %s", err, lines.Text())
		}
		f.mu.Lock()
		f.lines = append(f.lines, h)
		close(f.changed)
		f.changed = make(chan struct{})
		f.mu.Unlock()
	}
	return lines.Err()
}

// waitFor waits until done accepts the events so far, and returns them.
func (f *follower) waitFor(what string, done func([]followerEvent) bool) []followerEvent {
	f.t.Helper()
	timeout := time.After(time.Minute)
	for {
		f.mu.Lock()
		all, changed := slices.Clone(f.lines), f.changed
		f.mu.Unlock()
		for _, h := range all {
			if h.Error != "" {
				f.t.Fatalf("the follower reported the error %q", h.Error)
			}
		}
		if done(all) {
			return all
		}
		select {
		case <-changed:
		case <-timeout:
			f.t.Fatalf("not within a minute: %s; events: %+v", what, all)
		}
	}
}

// waitForReconnects waits until the follower has reconnected n times.
func (f *follower) waitForReconnects(n int) {
	f.t.Helper()
	f.waitFor(fmt.Sprintf("it is back the time %d", n), func(all []followerEvent) bool {
		return countReconnects(all) >= n
	})
}

// waitForStatus waits for a status with the text, and returns all statuses received so far.
func (f *follower) waitForStatus(last string) []followerEvent {
	f.t.Helper()
	all := f.waitFor(fmt.Sprintf("the status %q", last), func(all []followerEvent) bool {
		return slices.ContainsFunc(all, func(h followerEvent) bool { return h.Text == last })
	})
	return slices.DeleteFunc(all, func(h followerEvent) bool { return h.Text == "" })
}

func countEvents(all []followerEvent, match func(followerEvent) bool) (n int) {
	for _, h := range all {
		if match(h) {
			n++
		}
	}
	return n
}

func eventTexts(all []followerEvent) (list []string) {
	for _, h := range all {
		list = append(list, h.Text)
	}
	return list
}

// waitForCheckpoint waits until the stream MARKS has a checkpoint for tabID at or past seq in
// the category.
func (s *statuswire) waitForCheckpoint(t testing.TB, category string, seq uint64) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	js, err := jetstream.New(connectAs(t, s, "operator"), longJetStreamTimeout)
	if err != nil {
		t.Fatal(err)
	}
	for {
		stream, err := js.Stream(ctx, "MARKS")
		if err != nil {
			t.Fatal(err)
		}
		if last := stream.CachedInfo().State.LastSeq; last > 0 {
			m, err := stream.GetMsg(ctx, last)
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(string(m.Data)) {
				var r struct {
					N string
					M map[string]map[string]struct{ A uint64 }
				}
				if err := json.Unmarshal([]byte(line), &r); err != nil {
					t.Fatal(err)
				}
				if r.N == tabID && r.M["c1"][category].A >= seq {
					return
				}
			}
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-ctx.Done():
			t.Fatalf("no checkpoint for %s at %d", category, seq)
		}
	}
}

// startProxy starts a fault proxy in front of the server's client port.
func (s *statuswire) startProxy(t testing.TB) *proxytest.Proxy {
	t.Helper()
	n := proxytest.Start(t)
	n.SetTarget(s.address())
	return n
}

func (s *statuswire) address() string { return strings.TrimPrefix(s.WS, "ws://") }

// eachClient runs the test for each unmodified client, on a new server where alice owns c1.
func eachClient(t *testing.T, test func(t *testing.T, client string, s *statuswire), flags ...string) {
	for _, client := range unmodifiedClients {
		t.Run(client, func(t *testing.T) {
			t.Parallel()
			s := startStatuswire(t, flags...)
			s.run(t, "conversation", "create", "c1", "--owner", "alice")
			test(t, client, s)
		})
	}
}

func TestNamedClientResumesAfterDisconnect(t *testing.T) {
	t.Parallel()
	eachClient(t, func(t *testing.T, client string, s *statuswire) {
		proxy := s.startProxy(t)
		named := startFollower(t, s, "ws://"+proxy.Address(), client, tabID, "status.c1.engine", "status.c1.tool")
		plain := startFollower(t, s, "ws://"+proxy.Address(), client, "my application", "status.c1.engine")
		p := newPublisher(t, s)
		seq := p.publish("engine", "1", "2", "3")
		s.waitForCheckpoint(t, "engine", seq)
		plain.waitForStatus("3")

		proxy.SetTarget("")
		proxy.Each((*proxytest.Conn).ResetClient)
		p.publish("engine", "4", "5")
		p.publish("tool", "a", "b") // a category without earlier statuses
		proxy.SetTarget(s.address())
		named.waitForReconnects(1)
		plain.waitForReconnects(1)
		p.publish("engine", "6")
		p.publish("tool", "c")
		named.waitForStatus("c")

		var engine, tool []followerEvent
		for _, h := range named.waitForStatus("6") {
			if h.Subject == "status.c1.tool" {
				tool = append(tool, h)
			} else {
				engine = append(engine, h)
			}
		}
		// Confirmed statuses are not redelivered.
		if got := eventTexts(engine); !slices.Equal(got, []string{"1", "2", "3", "4", "5", "6"}) {
			t.Errorf("engine: %q", got)
		}
		if got := eventTexts(tool); !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("tool: %q", got)
		}
		if got := eventTexts(plain.waitForStatus("6")); !slices.Equal(got, []string{"1", "2", "3", "6"}) {
			t.Errorf("client without a unique name got %q", got)
		}
	})
}

func TestNamedClientResumesAfterServerRestart(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		end  func(t *testing.T, s *statuswire)
	}{
		{"killed", func(_ *testing.T, s *statuswire) { s.Kill() }},
		{"ended by SIGTERM", func(t *testing.T, s *statuswire) {
			if err := s.Stop(); err != nil {
				t.Error(err)
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			eachClient(t, func(t *testing.T, client string, s *statuswire) {
				proxy := s.startProxy(t)
				f := startFollower(t, s, "ws://"+proxy.Address(), client, tabID, "status.c1.engine")
				p := newPublisher(t, s)
				s.waitForCheckpoint(t, "engine", p.publish("engine", "1", "2"))
				// This status may or may not be confirmed before the server stops.
				p.publish("engine", "3")
				f.waitForStatus("3")
				c.end(t, s)

				proxy.SetTarget("") // the client reconnects late
				again := startStatuswireIn(t, s.DataDir)
				p = newPublisher(t, again)
				p.publish("engine", "4", "5")
				proxy.SetTarget(again.address())
				f.waitForReconnects(1)
				p.publish("engine", "6")
				got := eventTexts(f.waitForStatus("6"))
				if !slices.Equal(got, []string{"1", "2", "3", "4", "5", "6"}) && !slices.Equal(got, []string{"1", "2", "3", "3", "4", "5", "6"}) {
					t.Errorf("got %q", got)
				}
			})
		})
	}
}

func TestResumeReportsRetentionGap(t *testing.T) {
	t.Parallel()
	conf := writeConfig(t, "retention { max_per_subject: 3 }\n")
	eachClient(t, func(t *testing.T, client string, s *statuswire) {
		proxy := s.startProxy(t)
		f := startFollower(t, s, "ws://"+proxy.Address(), client, tabID, "status.c1.engine")
		p := newPublisher(t, s)
		s.waitForCheckpoint(t, "engine", p.publish("engine", "1", "2"))
		proxy.SetTarget("")
		proxy.Each((*proxytest.Conn).Cut)
		seq := p.publish("engine", "3", "4", "5", "6", "7")
		proxy.SetTarget(s.address())
		f.waitForReconnects(1)
		p.publish("engine", "8")
		all := f.waitForStatus("8")
		if got := eventTexts(all); !slices.Equal(got, []string{"1", "2", "5", "6", "7", "8"}) && !slices.Equal(got, []string{"1", "2", "6", "7", "8"}) {
			t.Fatalf("got %q", got)
		}
		for i, h := range all {
			want := ""
			if i == 2 {
				want = fmt.Sprint(h.Sequence)
			}
			if h.Truncated != want {
				t.Errorf("status %q (%d) has the truncation header %q, want %q", h.Text, h.Sequence, h.Truncated, want)
			}
		}
		if all[2].Sequence < seq-2 {
			t.Errorf("first status after the gap has sequence %d", all[2].Sequence)
		}
	}, "--config", conf)
}

func TestResumeLosesNothingOverRepeatedDisconnects(t *testing.T) {
	t.Parallel()
	const total, cuts = 240, 8
	categories := []string{"engine", "tool", "info"}
	faultKinds := []func(*proxytest.Conn){(*proxytest.Conn).Cut, (*proxytest.Conn).ResetClient, (*proxytest.Conn).Blackhole}
	// A client eventually notices that its connection is dead.
	resetIfDead := func(l *proxytest.Conn) {
		if !l.IsHealthy() {
			l.ResetClient()
		}
	}
	eachClient(t, func(t *testing.T, client string, s *statuswire) {
		proxy := s.startProxy(t)
		f := startFollower(t, s, "ws://"+proxy.Address(), client, tabID, "status.c1.*", "status.c1.engine")
		p := newPublisher(t, s)
		want := map[string]bool{} // by subscription and text
		for i := range total {
			category, text := categories[i%len(categories)], fmt.Sprint(i)
			p.publish(category, text)
			want["status.c1.* "+text] = true
			if category == "engine" {
				want["status.c1.engine "+text] = true
			}
			switch i % (total / cuts) {
			case 0:
				proxy.Each(resetIfDead)
			case total / cuts / 2:
				if rand.IntN(2) == 0 { // sometimes let the client catch up first
					f.waitForStatus(text)
				}
				proxy.Each(faultKinds[rand.IntN(len(faultKinds))])
			}
		}
		proxy.Each(resetIfDead)
		all := f.waitFor("everything", func(all []followerEvent) bool {
			return len(missingStatuses(all, want)) == 0
		})
		// Within a subject, a subscription may rewind only when it resumes. A SUB may have
		// taken effect even if its connection was cut before the confirmation.
		connects := countEvents(all, func(h followerEvent) bool { return h.Event == "connect" })
		if rewinds := maxRewinds(all); rewinds > connects {
			t.Errorf("a subscription went back %d times in %d connections: %+v", rewinds, connects, all)
		}
		statuses := countEvents(all, func(h followerEvent) bool { return h.Text != "" })
		t.Logf("%d more connections: %d statuses for two subscriptions came as %d messages", connects, len(want), statuses)
	})
}

// missingStatuses returns the wanted statuses that were not received.
func missingStatuses(all []followerEvent, want map[string]bool) (list []string) {
	received := map[string]bool{}
	for _, h := range all {
		received[h.On+" "+h.Text] = true
	}
	for one := range want {
		if !received[one] {
			list = append(list, one)
		}
	}
	return list
}

// maxRewinds returns the highest number of times that the sequence decreased within one
// subscription and subject.
func maxRewinds(all []followerEvent) (maxCount int) {
	newest, times := map[string]uint64{}, map[string]int{}
	for _, h := range all {
		key := h.On + " " + h.Subject
		if h.Sequence < newest[key] {
			times[key]++
			maxCount = max(maxCount, times[key])
		}
		newest[key] = h.Sequence
	}
	return maxCount
}

func countReconnects(all []followerEvent) int {
	return countEvents(all, func(h followerEvent) bool { return h.Event == "reconnect" })
}
