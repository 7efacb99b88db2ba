//go:build integration

package gateway_test

import (
	"fmt"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestExpiredGrantClosesNormallyAndAllowsReconnect(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.callout.set(func(c *fakeCallout) { c.lifetime = shortLifetime })
	b := r.login("alice")
	if errs := b.expectClosed(1000); len(errs) > 0 {
		t.Fatalf("got %q", errs)
	}
	if !strings.Contains(b.closeReason, "expired") {
		t.Fatalf("reason %q", b.closeReason)
	}
	if st := r.gateway.Stats(); st.Verdicts != 1 {
		t.Fatalf("%+v", st)
	}
	r.login("alice") // the old grant is not used again
	if got := r.callout.count(); got != 2 {
		t.Fatalf("%d callouts", got)
	}
}

func TestPingClosesDeadClientsAndKeepsIdleOnes(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{PingInterval: 50 * time.Millisecond, PongTimeout: 2 * time.Second})
	alive, dead := r.login("alice"), r.login("bob")
	dead.autoPong = false
	go alive.answerPings() // returns when the socket closes
	dead.expectClosed(1001)
	testkit.Eventually(t, "only the idle one is left", func() bool { return r.gateway.Stats().Sockets == 1 })

}

func TestSlowReaderCatchesUpWithoutLoss(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{MaxQueueBytes: 64 << 20})
	r.members.set("c1", "alice", true)
	slow := r.login("alice")
	slow.sub("status.c1.engine", "1")
	text := strings.Repeat("x", 32<<10)
	for i := range 400 {
		r.store("c1", "engine", fmt.Sprintf("%d %s", i, text))
	}
	testkit.Eventually(t, "some statuses are queued", func() bool { return r.gateway.Stats().Sheltered > 0 })
	for i := range 400 {
		if got := slow.expectMsg("status.c1.engine 1 "); !strings.Contains(got, fmt.Sprintf(`"text":"%d `, i)) {
			t.Fatalf("position %d has %.80q", i, got)
		}
	}
	testkit.Eventually(t, "the queue is empty", func() bool { return r.gateway.Stats().Sheltered == 0 })
}

func TestLowPriorityStatusesAreDroppedForSlowReader(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{MaxQueueBytes: 24 << 20})
	r.members.set("c1", "alice", true)
	slow := r.login("alice")
	testkit.Must(t, slow.conn.(*net.TCPConn).SetReadBuffer(64<<10)) // keep the kernel buffer small
	slow.sub("status.c1.*", "1")
	text := strings.Repeat("x", 32<<10)
	publish := func(category string, low bool, i int) {
		m := nats.NewMsg("ingest.c1." + category)
		m.Data = fmt.Appendf(nil, `{"text":"%d %s"}`, i, text)
		if low {
			m.Header.Set("Status-Priority", "low")
		}
		_, err := r.ingest.RequestMsg(m, testkit.WaitLimit)
		testkit.Must(t, err)
	}
	sent := 0
	// Fill the queue past half, with a margin for what the kernel may still accept once the
	// writer runs.
	for ; r.gateway.Stats().Sheltered <= 17<<20; sent++ {
		publish("engine", false, sent)
	}
	for i := range 50 {
		publish("progress", true, i) // dropped
		publish("engine", false, sent+i)
	}
	testkit.Eventually(t, "50 statuses are dropped", func() bool { return r.gateway.Stats().Shed == 50 })
	if got := r.gateway.Stats().SlowCloses; got != 0 {
		t.Fatal("the slow client was closed")
	}
	for i := range sent + 50 {
		if got := slow.expectMsg("status.c1.engine 1"); !strings.Contains(got, fmt.Sprintf(`"text":"%d `, i)) {
			t.Fatalf("position %d has %.80q", i, got)
		}
	}
	testkit.Eventually(t, "the queue is empty", func() bool { return r.gateway.Stats().Sheltered == 0 })
	publish("progress", true, 99) // low priority is delivered again
	slow.expectMsg("status.c1.progress 1")
}

func TestManyClientsDoNotLeakResources(t *testing.T) {
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	// The first client triggers the server's one-time initialization.
	first := r.login("alice")
	first.sub("status.c1.engine", "1")
	r.store("c1", "engine", "warm")
	first.expectMsg("status.c1.engine 1")
	_ = first.conn.Close()
	testkit.Eventually(t, "the first one is gone", func() bool { return r.gateway.Stats().Sockets == 0 })
	goroutines := runtime.NumGoroutine()
	subs := r.upstream.NumSubscriptions()
	heap := heapInUse()

	all := make([]*testClient, 1000)
	for i := range all {
		all[i] = r.login("alice")
		all[i].sub("status.c1.engine", "1")
	}
	if got := r.upstream.NumSubscriptions() - subs; got != 1 {
		t.Fatalf("%d upstream subscriptions for one subject", got)
	}
	r.store("c1", "engine", "hello")
	for _, b := range all {
		b.expectMsg("status.c1.engine 1")
	}
	for i, b := range all { // switch to 1,000 distinct subjects
		b.send("UNSUB 1", fmt.Sprintf("SUB status.c1.s%d 2", i), "PING")
		b.expect("PONG")
	}
	if got := r.upstream.NumSubscriptions() - subs; got != 1000 {
		t.Fatalf("%d upstream subscriptions for 1,000 subjects", got)
	}
	heapGrowth := heapInUse() - heap
	for _, b := range all {
		_ = b.conn.Close()
	}
	testkit.Eventually(t, "sockets are gone", func() bool { return r.gateway.Stats().Sockets == 0 })
	testkit.Eventually(t, "upstream subscriptions are gone", func() bool { return r.upstream.NumSubscriptions() == subs })
	clear(all)
	// Allow for the client side of each connection, which lives until the test ends, and for
	// maps, which do not shrink.
	testkit.Eventually(t, "memory is released", func() bool { return heapInUse() < heap+heapGrowth/4 })
	testkit.Eventually(t, fmt.Sprintf("goroutines are %d again", goroutines), func() bool { return runtime.NumGoroutine() <= goroutines })
}

// heapInUse returns the live heap size in bytes after a garbage collection.
func heapInUse() uint64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}
