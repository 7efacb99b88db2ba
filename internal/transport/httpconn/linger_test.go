package httpconn_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

type lingeringListener struct {
	net.Listener
	counter *httpconn.Counter
}

func (l lingeringListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.counter.Lingering(conn, nil), nil
}

func withLinger(l net.Listener, c *httpconn.Counter) net.Listener { return lingeringListener{l, c} }

func TestLingerEndsWhenClientNeverCloses(t *testing.T) {
	r := newFixture(t, options{perAddress: 100, total: 100, wrap: withLinger})
	for range 40 { // more than can linger at once
		r.dial().mustGet("/last", "last")
	}
	r.waitAllReleased()
}

func TestLingeringConnectionReleasesAddressSlot(t *testing.T) {
	r := newFixture(t, options{perAddress: 1, total: 100, wrap: withLinger})
	testkit.Eventually(r.t, "a lingering connection no longer counts toward its address", func() bool {
		r.dial().mustGet("/last", "last")
		for r.counter.Usage().Used > 0 {
			if r.addresses.Len() == 0 && r.counter.Usage().Used > 0 {
				return true
			}
		}
		return false
	})
}

func TestIdleConnectionsDoNotDelayShutdown(t *testing.T) {
	r := newFixture(t, options{total: 100, wrap: withLinger})
	for range 50 {
		r.dial().mustGet("/ok", "ok")
	}
	r.waitIdle(50)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	start := time.Now()
	if err := r.server.Shutdown(ctx); err != nil || time.Since(start) > 25*time.Second { // lingering on each would take 50 s
		t.Errorf("%v after %v", err, time.Since(start))
	}
}

func TestConnectionBeyondSpareWaitsForFreeSlot(t *testing.T) {
	r := newFixture(t, options{total: 1, spare: 1})
	for range 2 {
		r.dial().send("/wait")
	}
	testkit.Eventually(r.t, "both connections are counted", func() bool { return r.counter.Usage().Used == 2 })
	c := r.dial()
	c.send("/ok")
	testkit.Eventually(r.t, "the third connection is counted", func() bool { return r.counter.Usage().Used == 3 })
	close(r.release)
	c.expectResponse("ok")
	if got := r.limitHits(); got != "" {
		t.Errorf("got %q", got)
	}
}

func TestSilentConnectionsStallListenerOnlyOnce(t *testing.T) {
	r := newFixture(t, options{total: 1, spare: 1})
	for range 2 {
		r.dial()
	}
	testkit.Eventually(r.t, "both connections are counted", func() bool { return r.counter.Usage().Used == 2 })
	start := time.Now()
	for range 20 {
		if !r.dial().isClosed(testkit.WaitLimit) {
			t.Fatal("a connection over the limit is open")
		}
	}
	if took := time.Since(start); took > 15*time.Second { // waiting for each would take 20 s
		t.Errorf("twenty were closed after %v", took)
	}
}
