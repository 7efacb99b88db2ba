package presence_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// withReadyTracker calls do with a ready tracker inside a synctest bubble.
func withReadyTracker(t *testing.T, do func(t *testing.T, p *presence.Tracker, b *bus)) {
	synctest.Test(t, func(t *testing.T) {
		b := &bus{}
		p := startTrackerOnBus(t, b, "n1")
		time.Sleep(2 * time.Second)
		do(t, p, b)
		if err := p.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func startTrackerOnBus(t *testing.T, b presence.Transport, name string) *presence.Tracker {
	t.Helper()
	p, err := presence.NewWithTransport(b, presence.Options{Node: name})
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return p
}

func users(list []presence.Member) (names []string) {
	for _, m := range list {
		names = append(names, fmt.Sprintf("%s:%d", m.User, m.Connections))
	}
	return names
}

func wantList(t *testing.T, p *presence.Tracker, c status.ConversationID, want ...string) {
	t.Helper()
	if got := users(p.List(c)); !slices.Equal(got, want) {
		t.Errorf("%s: %v, want %v", c, got, want)
	}
}

func TestJoinIsAnnouncedImmediatelyAndConfirmed(t *testing.T) {
	withReadyTracker(t, func(t *testing.T, p *presence.Tracker, b *bus) {
		start := time.Now().UTC().Truncate(time.Millisecond)
		p.Join("c1", "alice", 1)
		synctest.Wait()
		got := b.announcements(t, "c1")
		want := presence.Member{User: "alice", Connections: 1, Since: start}
		if len(got) != 1 || !got[0].Reset || len(got[0].Joins) != 1 || got[0].Joins[0] != want || got[0].After != 0 {
			t.Fatalf("announced %+v, want %+v", got, want)
		}
		if list := p.List("c1"); len(list) != 1 || list[0] != want {
			t.Errorf("listed %+v", list)
		}
		time.Sleep(19 * time.Second)
		if early := b.announcements(t, "c1"); len(early) != 0 {
			t.Errorf("announced %+v", early)
		}
		time.Sleep(2 * time.Second)
		confirmations := b.announcements(t, "c1")
		if len(confirmations) != 1 || !confirmations[0].Reset || len(confirmations[0].Joins) != 1 || confirmations[0].Joins[0] != want || confirmations[0].Version <= got[0].Version {
			t.Errorf("confirmed by %+v", confirmations)
		}
	})
}

func TestLeaveIsAnnouncedAfterGracePeriod(t *testing.T) {
	withReadyTracker(t, func(t *testing.T, p *presence.Tracker, b *bus) {
		p.Join("c1", "alice", 1)
		time.Sleep(time.Second)
		first := b.announcements(t, "c1")
		p.Leave("c1", "alice", 1)
		time.Sleep(5*time.Second - time.Millisecond)
		if got := b.announcements(t, "c1"); len(got) != 0 {
			t.Errorf("within the grace period: %+v", got)
		}
		wantList(t, p, "c1", "alice:1")
		time.Sleep(time.Millisecond)
		synctest.Wait()
		got := b.announcements(t, "c1")
		if len(got) != 1 || len(got[0].Leaves) != 1 || got[0].Leaves[0].User != "alice" || len(got[0].Joins) != 0 || got[0].Reset {
			t.Fatalf("after the grace period: %+v", got)
		}
		if got[0].After != first[0].Version {
			t.Errorf("after %d, want %d", got[0].After, first[0].Version)
		}
		wantList(t, p, "c1")
	})
}

func TestPageReloadIsNotAnnounced(t *testing.T) {
	withReadyTracker(t, func(t *testing.T, p *presence.Tracker, b *bus) {
		p.Join("c1", "alice", 1)
		time.Sleep(time.Second)
		since := p.List("c1")[0].Since
		b.announcements(t, "c1")
		for conn := range uint64(5) {
			p.Leave("c1", "alice", conn+1)
			time.Sleep(4 * time.Second)
			p.Join("c1", "alice", conn+2)
			time.Sleep(100 * time.Millisecond)
			wantList(t, p, "c1", "alice:1")
		}
		for _, a := range b.announcements(t, "c1") {
			if !a.Reset || len(a.Joins) != 1 { // only the confirmation of the first join is expected
				t.Errorf("a reload was announced: %+v", a)
			}
		}
		if got := p.List("c1")[0].Since; !got.Equal(since) {
			t.Errorf("since %v, want %v", got, since)
		}
	})
}

func TestJoinAndLeaveAreIdempotent(t *testing.T) {
	withReadyTracker(t, func(t *testing.T, p *presence.Tracker, _ *bus) {
		p.Join("c1", "alice", 1)
		p.Join("c1", "alice", 1)
		time.Sleep(time.Millisecond)
		p.Join("c1", "bob", 2)
		p.Join("c1", "alice", 3)
		p.Join("c2", "alice", 1)
		wantList(t, p, "c1", "alice:2", "bob:1")
		wantList(t, p, "c2", "alice:1")
		p.Leave("c1", "alice", 3)
		p.Leave("c1", "alice", 3)
		p.Leave("c1", "alice", 99)
		p.Leave("c9", "alice", 1)
		p.Leave("c1", "carol", 1)
		time.Sleep(6 * time.Second)
		wantList(t, p, "c1", "alice:1", "bob:1")
		if s := p.Stats(); s.Connections != 3 || s.Members != 3 || s.Conversations != 2 || s.Nodes != 1 || !s.Ready {
			t.Errorf("stats %+v", s)
		}
	})
}

func TestChangesAreBatchedPerConversation(t *testing.T) {
	withReadyTracker(t, func(t *testing.T, p *presence.Tracker, b *bus) {
		for i := range 1000 {
			p.Join("c1", status.UserID(fmt.Sprint(i)), uint64(i))
			time.Sleep(time.Millisecond)
		}
		time.Sleep(time.Second)
		got, joined := b.announcements(t, "c1"), 0
		for _, a := range got {
			joined += len(a.Joins)
			if len(a.Joins) > 200 {
				t.Errorf("%d joins in one announcement", len(a.Joins))
			}
		}
		if joined != 1000 || len(got) > 12 {
			t.Errorf("%d joins in %d announcements", joined, len(got))
		}
	})
}

func TestMembersOfSilentNodeTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := &bus{}, &bus{}
		b := &bridge{a: near, b: far}
		p, q := startTrackerOnBus(t, b.side(near), "n1"), startTrackerOnBus(t, b.side(far), "n2")
		q.Join("c1", "alice", 1)
		time.Sleep(3 * time.Second)
		wantList(t, p, "c1", "alice:1")
		b.partition()
		time.Sleep(13 * time.Second)
		wantList(t, p, "c1", "alice:1")
		time.Sleep(5 * time.Second)
		wantList(t, p, "c1")
		wantList(t, q, "c1", "alice:1")
		b.heal()
		time.Sleep(6 * time.Second)
		wantList(t, p, "c1", "alice:1")
		for _, x := range []*presence.Tracker{p, q} {
			if err := x.Stop(t.Context()); err != nil {
				t.Error(err)
			}
		}
	})
}

func TestMembersOfStoppedNodeLeaveAfterGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bus{}
		p, q := startTrackerOnBus(t, b, "n1"), startTrackerOnBus(t, b, "n2")
		q.Join("c1", "alice", 1)
		time.Sleep(3 * time.Second)
		if err := q.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		time.Sleep(4 * time.Second)
		wantList(t, p, "c1", "alice:1")
		time.Sleep(2 * time.Second)
		wantList(t, p, "c1")
		if s := p.Stats(); s.Nodes != 1 {
			t.Errorf("stats %+v", s)
		}
		if err := p.Stop(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestLastNodeAnnouncesLeavesOnStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := &bus{}
		p := startTrackerOnBus(t, b, "n1")
		p.Join("c1", "alice", 1)
		time.Sleep(3 * time.Second)
		if err := p.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		got := b.announcements(t, "c1")
		if last := got[len(got)-1]; len(last.Leaves) != 1 || last.Leaves[0].User != "alice" {
			t.Errorf("last announced %+v", last)
		}
	})
}

func TestRestartedNodeReplacesOldMembersImmediately(t *testing.T) {
	t.Parallel()
	e, _ := startEngine(t)
	opts := presence.Options{Settle: 50 * time.Millisecond, Grace: time.Hour}
	opts.Node = "n1"
	p := startTracker(t, connect(t, e, natsconf.ComponentPresence), opts)
	opts.Node = "n2"
	nc := connect(t, e, natsconf.ComponentPresence)
	q := startTracker(t, nc, opts)
	q.Join("c1", "alice", 1)
	testkit.Eventually(t, "alice is seen", func() bool { return len(p.List("c1")) == 1 })
	nc.Close() // as if the process had been killed
	startTracker(t, connect(t, e, natsconf.ComponentPresence), opts)
	testkit.Eventually(t, "alice is no longer listed", func() bool { return len(p.List("c1")) == 0 })
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	if err := q.Stop(ctx); err == nil {
		t.Error("Stop succeeded on a closed connection")
	}
}

func TestInvalidMessagesAreCountedAndIgnored(t *testing.T) {
	t.Parallel()
	e, _ := startEngine(t)
	opts := presence.Options{Node: "n1", Settle: 10 * time.Millisecond, MaxNodes: 3}
	p := startTracker(t, connect(t, e, natsconf.ComponentPresence), opts)
	other := connect(t, e, natsconf.ComponentPresence)
	publish := func(verb, data string) {
		if err := other.Publish("presence.node."+verb, []byte(data)); err != nil {
			t.Fatal(err)
		}
	}
	publish("diff", "nonsense")
	publish("kick", `{"node":"n2","incarnation":1}`)
	publish("diff", `{"node":"n2","incarnation":1,"members":[{"c":"c 1","u":"mallory","n":1}]}`)
	publish("diff", `{"node":"n1","incarnation":1,"seq":0,"ready":false,"members":[{"c":"c1","u":"mallory","n":1}]}`)
	for i := range 10 {
		publish("snapshot", fmt.Sprintf(`{"node":"x%d","incarnation":1,"seq":0,"ready":false}`, i))
	}
	p.Join("c1", "alice", 1)
	testkit.Eventually(t, "all messages are received", func() bool { s := p.Stats(); return s.Invalid == 3 && s.Overflow == 7 })
	if s := p.Stats(); s.Nodes != 4 || s.Members != 1 {
		t.Errorf("stats %+v", s)
	}
	wantList(t, p, "c1", "alice:1")
}

func TestServicesReceiveAnnouncementsButNotNodeMessages(t *testing.T) {
	t.Parallel()
	e, set := startEngine(t)
	public, err := set.Service.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	service, err := nats.Connect(e.ClientURL(), nats.Nkey(public, set.Service.Sign), nats.Timeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(service.Close)
	sub, err := service.SubscribeSync("presence.*")
	if err != nil {
		t.Fatal(err)
	}
	if err := service.FlushTimeout(testkit.WaitLimit); err != nil {
		t.Fatal(err)
	}
	p := startTracker(t, connect(t, e, natsconf.ComponentPresence), presence.Options{Node: "n1", Settle: time.Millisecond})
	p.Join("node", "alice", 1) // "node" is a valid conversation id
	m, err := sub.NextMsg(testkit.WaitLimit)
	if err != nil {
		t.Fatal(err)
	}
	var a presence.Announcement
	if err := json.Unmarshal(m.Data, &a); err != nil || m.Subject != "presence.node" || len(a.Joins) != 1 {
		t.Errorf("%s %s", m.Subject, m.Data)
	}
}

func TestTrackerCannotBeRestarted(t *testing.T) {
	t.Parallel()
	e, _ := startEngine(t)
	nc := connect(t, e, natsconf.ComponentPresence)
	p, err := presence.New(nc, presence.Options{Node: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	p.Join("c1", "early", 1) // allowed before Start
	if err := p.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := p.Start(t.Context()); !errors.Is(err, presence.ErrStarted) {
		t.Errorf("started twice: %v", err)
	}
	wantList(t, p, "c1", "early:1")
	stop(t, p.Stop)
	stop(t, p.Stop)
	p.Join("c1", "late", 2)
	wantList(t, p, "c1", "early:1")
	if err := p.Start(t.Context()); !errors.Is(err, presence.ErrStarted) {
		t.Errorf("started after the stop: %v", err)
	}
	q, err := presence.New(nc, presence.Options{Node: "n2"})
	if err != nil {
		t.Fatal(err)
	}
	stop(t, q.Stop)
}

func TestMaxMembersDropsExcessMembers(t *testing.T) {
	t.Parallel()
	n := presence.NewNode("n1", 1, presence.Options{MaxMembers: 2})
	now := time.Unix(1, 0)
	n.Start(now)
	for i, u := range []status.UserID{"a", "b", "c", "no\nuser"} {
		n.Join(now, "c1", u, uint64(i))
	}
	if got := users(n.List("c1")); !slices.Equal(got, []string{"a:1", "b:1"}) {
		t.Errorf("listed %v", got)
	}
}

func TestValidateRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	for _, o := range []presence.Options{
		{Grace: -1}, {SnapshotInterval: time.Microsecond}, {MaxMembers: -1}, {MaxNodes: 5000}, {Node: "a\nb"},
	} {
		if err := o.Validate(); err == nil {
			t.Errorf("%+v was accepted", o)
		}
	}
	if err := presence.DefaultOptions().Validate(); err != nil {
		t.Error(err)
	}
	if _, err := presence.New(nil, presence.Options{}); err == nil {
		t.Error("New accepted a nil connection")
	}
}

// bridge connects two buses and can partition them.
type bridge struct {
	a, b        *bus
	partitioned atomic.Bool
}

func (br *bridge) partition() { br.partitioned.Store(true) }
func (br *bridge) heal()      { br.partitioned.Store(false) }

func (br *bridge) side(own *bus) *bridgeEndpoint { return &bridgeEndpoint{own, br} }

// bridgeEndpoint is one node's side of a bridge.
type bridgeEndpoint struct {
	*bus
	bridge *bridge
}

func (e *bridgeEndpoint) Publish(m *nats.Msg) error {
	for _, b := range []*bus{e.bridge.a, e.bridge.b} {
		if b == e.bus || !e.bridge.partitioned.Load() {
			if err := b.Publish(m); err != nil {
				return err
			}
		}
	}
	return nil
}
