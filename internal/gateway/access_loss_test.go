package gateway_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// blockingSubscriber is a subscriber that blocks delivery to the topic's later subscribers.
type blockingSubscriber struct {
	reached chan struct{} // signaled when a message arrives
	release chan struct{}
}

func (s blockingSubscriber) Deliver(*fanout.Message, *fanout.Subscription) {
	s.reached <- struct{}{}
	<-s.release
}

func (blockingSubscriber) Ended(*fanout.Subscription, string) {}
func (blockingSubscriber) Deleted(uint64)                     {}

// blockDelivery blocks statuses on the subject from reaching later subscribers until release is
// called.
func (r *fixture) blockDelivery(subject string) (reached <-chan struct{}, release func()) {
	r.t.Helper()
	slow := blockingSubscriber{make(chan struct{}, 1), make(chan struct{})}
	up, err := r.fanout.Subscribe(r.t.Context(), subject, "", "slow", slow)
	testkit.Must(r.t, err)
	testkit.Must(r.t, r.upstream.FlushTimeout(testkit.WaitLimit))
	release = sync.OnceFunc(func() { close(slow.release) })
	r.t.Cleanup(func() {
		release()
		r.fanout.Unsubscribe(up)
	})
	return slow.reached, release
}

// publishUntilRejected publishes to subject until that is rejected. It fails on any other
// output.
func (b *testClient) publishUntilRejected(subject string) {
	b.t.Helper()
	testkit.Eventually(b.t, "a request is refused", func() bool {
		b.send("PUB "+subject+" 0", "", "PING")
		line := b.readLine()
		if line == "PONG" {
			return false
		}
		if !strings.HasPrefix(line, `-ERR 'Permissions Violation for Publish to "`+subject+`"`) {
			b.t.Fatalf("got %q", line)
		}
		b.expect("PONG")
		return true
	})
}

const accessLostErr = `-ERR 'Permissions Violation for Subscription to "status.c1.engine": your access to conversation "c1" has ended'`

func TestAccessLossDeliversEarlierStatusesFirst(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{SettleTimeout: time.Hour})
	r.members.set("c1", "alice", true)
	reached, release := r.blockDelivery("status.c1.engine")
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	r.store("c1", "engine", "before")
	<-reached
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	b.publishUntilRejected("edge.c1.join") // the new grant applies immediately to everything else
	release()
	if line := b.expectMsg("status.c1.engine 1"); !strings.Contains(line, "before") {
		t.Fatal(line)
	}
	b.expect(accessLostErr)
	r.store("c1", "engine", "after")
	b.send("PING")
	b.expect("PONG")
}

func TestAccessLossTakesEffectDespiteBlockedDelivery(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{SettleTimeout: 20 * time.Millisecond})
	r.members.set("c1", "alice", true)
	reached, release := r.blockDelivery("status.c1.engine")
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	r.store("c1", "engine", "hangs")
	<-reached
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	b.expect(accessLostErr)
	release()
	b.send("PING")
	b.expect("PONG") // no status may precede the PONG
}

func TestUnsubscribeDuringAccessLoss(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{SettleTimeout: time.Hour})
	r.members.set("c1", "alice", true)
	reached, release := r.blockDelivery("status.c1.engine")
	b := r.login("alice")
	b.sub("status.c1.engine", "1")
	r.store("c1", "engine", "before")
	<-reached
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	b.publishUntilRejected("edge.c1.join")
	b.send("UNSUB 1", "PING")
	b.expect("PONG")
	release()
	b.send("SUB status.c1.engine 1")
	b.expect(`-ERR 'Permissions Violation for Subscription to "status.c1.engine": conversation "c1" is not found or not yours'`)
}

func TestSSEAccessLossDeliversEarlierStatusesFirst(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{SettleTimeout: time.Hour})
	r.members.set("c1", "alice", true)
	reached, release := r.blockDelivery("status.c1.*")
	stream := r.openSSE("c1/events?categories=engine,tool", bearer("alice"))
	b := r.login("alice")
	r.store("c1", "engine", "before")
	<-reached
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	b.publishUntilRejected("edge.c1.join")
	release()
	stream.expect("before")
	stream.expectEnd(404, 20102, `your access to conversation "c1" has ended`)
}
