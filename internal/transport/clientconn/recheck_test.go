package clientconn_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

const maxConfirmations = 8

// externalFixture is a hub behind the cache of an external directory. It has no network and no fan-out, so that
// it can use a fake clock.
type externalFixture struct {
	*fixture
	cache *cache.Directory

	queries, running, mostRunning atomic.Int64
	isSlow                        atomic.Bool // lookups of the conversation "slow" hang
	isDown                        atomic.Bool
	latency                       atomic.Int64
	isSerial                      atomic.Bool // a responder handles one request at a time
	responder                     chan struct{}
}

// Lookup implements cache.Source.
func (r *externalFixture) Lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	r.queries.Add(1)
	running := r.running.Add(1)
	defer r.running.Add(-1)
	r.set(func() { r.mostRunning.Store(max(r.mostRunning.Load(), running)) })
	admitted, _ := r.Admits(ctx, q.Conversation, q.User)
	if q.Conversation == "slow" && r.isSlow.Load() {
		<-ctx.Done()
		return directory.Reply{}, ctx.Err()
	}
	if r.isSerial.Load() {
		return r.askResponder(admitted)
	}
	time.Sleep(time.Duration(r.latency.Load()))
	if r.isDown.Load() {
		return directory.Reply{}, net.ErrClosed
	}
	return directory.Reply{OK: admitted || q.User == ""}, nil
}

// askResponder gives up after a second, but the responder still works on the request.
func (r *externalFixture) askResponder(admitted bool) (directory.Reply, error) {
	done := make(chan struct{})
	go func() {
		r.responder <- struct{}{}
		time.Sleep(time.Duration(r.latency.Load()))
		<-r.responder
		close(done)
	}()
	select {
	case <-done:
		return directory.Reply{OK: admitted}, nil
	case <-time.After(time.Second):
		return directory.Reply{}, context.DeadlineExceeded
	}
}

// OfUser implements cache.Source.
func (*externalFixture) OfUser(context.Context, status.UserID, int) ([]status.ConversationID, error) {
	return nil, directory.ErrExternal
}

func withExternalDirectory(t *testing.T, test func(*testing.T, *externalFixture)) {
	t.Helper()
	withLastGood(t, 0, test)
}

func withLastGood(t *testing.T, lastGood time.Duration, test func(*testing.T, *externalFixture)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := &externalFixture{fixture: &fixture{t: t, members: map[string]bool{}}, responder: make(chan struct{}, 1)}
		logger := slog.New(slog.DiscardHandler)
		var err error
		r.cache, err = cache.New(r, cache.Options{Timeout: time.Minute, LastGood: lastGood})
		testkit.Must(t, err)
		defer r.cache.Stop(t.Context())
		r.access = access.New(access.Deps{Authorizer: r.fixture, Directory: r.cache, HasLastGood: r.cache.HasLastGood}, access.Options{
			MaxTokenBytes: 100, DecisionTimeout: time.Minute, LoginTimeout: time.Minute, MaxConcurrentDecisions: 4,
			MaxConfirmations: maxConfirmations, SlowConfirmation: time.Second / 4,
			GrantChanges: limit.Rule{Value: 1000}, Idle: access.IdleOptions{}.WithDefaults(), Logger: logger,
		})
		r.cache.OnChange(func(c directory.Change) { r.access.Changed(c.Conversation) })
		r.access.Start()
		defer r.access.Stop(t.Context())
		r.hub = clientconn.NewHub(clientconn.Deps{Access: r.access, Relay: relay.New(&nats.Conn{}, "node", time.Minute, logger)}, clientconn.Options{
			Limits: limit.DefaultOptions(), MaxQueueBytes: 1 << 20, WriteTimeout: time.Minute, AckInterval: time.Second, Logger: logger,
		})
		r.hub.Start()
		defer r.hub.Stop(t.Context())
		test(t, r)
	})
}

// page is a session with one subscription.
type page struct {
	*testSession
	sub *clientconn.Subscription
}

func (r *externalFixture) openPage(user, conversation string) page {
	r.t.Helper()
	r.addMember(user, conversation)
	clientConn, serverConn := net.Pipe()
	s := &testSession{fixture: r.fixture, clientConn: clientConn, started: make(chan struct{}), disconnected: make(chan struct{})}
	s.Init(r.hub, serverConn, netip.MustParseAddrPort("192.0.2.7:1234"), &s.fakeSlot, s)
	r.hub.Serve(&s.Session)
	<-s.started
	testkit.Must(r.t, s.LogIn(session.Login{Token: user}, ""))
	p := page{s, &clientconn.Subscription{}}
	p.sub.Init(&s.Session, "status."+conversation+".engine", "", "1")
	if refusal := s.Admit(p.sub); refusal.IsRefused() || !s.Register(p.sub) {
		r.t.Fatalf("the subscription is refused: %+v", refusal)
	}
	return p
}

func (p page) isSubscribed() bool { return p.Sub("1") != nil }

// mayReceiveWithin does what the fan-out does for a status.
func (p page) mayReceiveWithin(wait time.Duration) bool {
	gate := p.sub.Gate()
	if gate.Pass() {
		return true
	}
	ctx, cancel := context.WithTimeout(context.Background(), wait)
	defer cancel()
	return gate.Await(ctx) == nil
}

func (r *externalFixture) removeSilently(user, conversation string) {
	r.set(func() { delete(r.members, conversation+" "+user) })
}

// queriesDuring returns the number of queries that do has caused.
func (r *externalFixture) queriesDuring(do func()) int {
	before := r.queries.Load()
	do()
	synctest.Wait()
	return int(r.queries.Load() - before)
}

// docs/how-to/external-directory.md states these numbers.
func TestCostOfTenThousandPages(t *testing.T) {
	t.Parallel()
	withExternalDirectory(t, func(t *testing.T, r *externalFixture) {
		pages := make([]page, 10_000)
		for i := range pages {
			pages[i] = r.openPage(fmt.Sprint("user", i), fmt.Sprint("c", i))
		}
		time.Sleep(10 * time.Second)
		r.latency.Store(int64(time.Millisecond))

		idle, busiestSecond := 0, 0
		for range 55 {
			n := r.queriesDuring(func() { time.Sleep(time.Second) })
			idle += n
			busiestSecond = max(busiestSecond, n)
		}
		receiveFor := func(seconds int) {
			var waiting sync.WaitGroup
			defer waiting.Wait()
			for range 2 * seconds {
				for _, p := range pages {
					if !p.sub.Gate().Pass() {
						waiting.Go(func() { p.mayReceiveWithin(time.Minute) })
					}
				}
				time.Sleep(time.Second / 2)
			}
		}
		receiveFor(7)
		receiving := r.queriesDuring(func() { receiveFor(28) })
		t.Logf("queries per second: %d idle (at most %d), %d receiving; at most %d at once", idle/55, busiestSecond, receiving/28, r.mostRunning.Load())
		if idle/55 > 185 || busiestSecond > 1000 || receiving/28 > 1500 || r.mostRunning.Load() > maxConfirmations {
			t.Error("that is more than the manual says")
		}
	})
}

func TestNotificationCostsOneQueryPerUserAndOneForConversation(t *testing.T) {
	t.Parallel()
	withExternalDirectory(t, func(t *testing.T, r *externalFixture) {
		for _, user := range []string{"alice", "alice", "bob", "carol"} {
			r.openPage(user, "c1")
		}
		r.openPage("dave", "c2")
		if n := r.queriesDuring(func() { r.cache.Changed(directory.Change{Conversation: "c1"}) }); n != 4 {
			t.Errorf("got %d queries", n)
		}
	})
}

func TestTabsOfOneUserShareChecks(t *testing.T) {
	t.Parallel()
	withExternalDirectory(t, func(t *testing.T, r *externalFixture) {
		var tabs []page
		for range 10 {
			tabs = append(tabs, r.openPage("alice", "c1"))
			time.Sleep(7 * time.Second)
		}
		if n := r.queriesDuring(func() { time.Sleep(10 * directory.IdleInterval) }); n != 10 {
			t.Errorf("got %d queries in ten rounds", n)
		}
		n := r.queriesDuring(func() {
			for range 60 {
				for _, tab := range tabs {
					tab.mayReceiveWithin(time.Second)
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
		if n > 12 {
			t.Errorf("got %d queries in a minute with statuses", n)
		}
	})
}

func TestSilentlyRemovedMemberReceivesForLessThanTenSeconds(t *testing.T) {
	t.Parallel()
	for gap := 100 * time.Millisecond; gap < 12*time.Second; gap += 350 * time.Millisecond {
		withExternalDirectory(t, func(t *testing.T, r *externalFixture) {
			p := r.openPage("alice", "c1")
			r.removeSilently("alice", "c1")
			removed := time.Now()
			for time.Sleep(gap); p.mayReceiveWithin(time.Second); time.Sleep(gap) {
				if age := time.Since(removed); age >= 10*time.Second {
					t.Fatalf("with a status every %v, one was delivered after %v", gap, age)
				}
			}
			if p.isSubscribed() {
				t.Errorf("with a status every %v, the subscription has not ended", gap)
			}
		})
	}
}

func TestIdleSubscriptionOfRemovedMemberEndsWithinMinute(t *testing.T) {
	t.Parallel()
	withExternalDirectory(t, func(t *testing.T, r *externalFixture) {
		var pages []page
		for i := range 100 {
			user := fmt.Sprint("user", i)
			pages = append(pages, r.openPage(user, "c1"))
			r.removeSilently(user, "c1")
		}
		member := r.openPage("alice", "c1")
		time.Sleep(time.Minute)
		synctest.Wait()
		for _, p := range pages {
			if p.isSubscribed() || !member.isSubscribed() {
				t.Fatalf("subscribed: the removed user %t, the member %t", p.isSubscribed(), member.isSubscribed())
			}
		}
	})
}

func TestOutageOrSlowDirectoryOnlyDelaysStatuses(t *testing.T) {
	t.Parallel()
	withExternalDirectory(t, func(t *testing.T, r *externalFixture) {
		p := r.openPage("alice", "c1")
		r.isDown.Store(true)
		time.Sleep(10 * time.Second)
		if p.mayReceiveWithin(10 * time.Minute) {
			t.Error("a status is delivered without a check")
		}
		r.isDown.Store(false)
		r.latency.Store(int64(20 * time.Second))
		if !p.mayReceiveWithin(time.Minute) || !p.isSubscribed() || p.IsClosing() {
			t.Error("the page does not work again")
		}
	})
}

func TestSlowQueryDelaysOnlyItsOwnConversation(t *testing.T) {
	t.Parallel()
	withExternalDirectory(t, func(t *testing.T, r *externalFixture) {
		var slow []page
		for i := range 10 * maxConfirmations {
			slow = append(slow, r.openPage(fmt.Sprint("user", i), "slow"))
		}
		p := r.openPage("alice", "c1")
		r.isSlow.Store(true)
		time.Sleep(10 * time.Second)
		var waiting sync.WaitGroup
		defer waiting.Wait()
		for _, other := range slow {
			waiting.Go(func() { other.mayReceiveWithin(2 * time.Minute) })
		}
		for range 100 {
			time.Sleep(time.Second)
			if !p.mayReceiveWithin(time.Millisecond) {
				t.Fatal("a status waits for the checks of another conversation")
			}
		}
	})
}

// All checks that may run at once would together take longer than the timeout.
func TestResponderWithAQueueIsNotOverwhelmed(t *testing.T) {
	t.Parallel()
	withExternalDirectory(t, func(t *testing.T, r *externalFixture) {
		var pages []page
		for i := range 30 {
			pages = append(pages, r.openPage(fmt.Sprint("user", i), fmt.Sprint("c", i)))
		}
		r.latency.Store(int64(160 * time.Millisecond))
		r.isSerial.Store(true)
		time.Sleep(10 * time.Second)
		var receiving sync.WaitGroup
		for _, p := range pages {
			receiving.Go(func() {
				for range 60 {
					if !p.mayReceiveWithin(15 * time.Second) {
						t.Error("a status is not delivered")
						return
					}
					time.Sleep(time.Second)
				}
			})
		}
		receiving.Wait()
		r.latency.Store(0)
		time.Sleep(time.Second) // the responder empties its queue
	})
}

func TestLastGoodKeepsPagesLiveWhileTheDirectoryHangs(t *testing.T) {
	t.Parallel()
	withLastGood(t, time.Hour, func(t *testing.T, r *externalFixture) {
		var pages []page
		for i := range 10 * maxConfirmations {
			pages = append(pages, r.openPage(fmt.Sprint("user", i), "slow"))
		}
		r.isSlow.Store(true)
		time.Sleep(10 * time.Second)
		for _, p := range pages {
			if !p.mayReceiveWithin(time.Second) {
				t.Fatal("a status waits for a slot")
			}
		}
	})
}
