package httpconn_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

// One address must not be able to saturate the CPUs with requests on keep-alive connections.
func TestExcessRequestsAreThrottled(t *testing.T) {
	const rate = 20 // the connection itself uses one
	r := newFixture(t, options{rate: rate, wrap: withLinger})
	start := time.Now() // tokens refill from the first use
	c := r.dial()
	for range rate - 1 {
		c.mustGet("/ok", "ok")
	}
	if n := r.counter.Waits(); n != 0 {
		t.Errorf("%d were throttled", n)
	}
	for range rate {
		c.mustGet("/ok", "ok")
	}
	if took := time.Since(start); took < 900*time.Millisecond || r.counter.Waits() == 0 {
		t.Errorf("%d requests took %v, and %d were throttled", 2*rate-1, took, r.counter.Waits())
	}
}

func TestNewConnectionsCountTowardRate(t *testing.T) {
	r := newFixture(t, options{rate: 2, wrap: withLinger})
	r.dial().mustGet("/ok", "ok")
	r.dial().mustGet("/ok", "ok")
	if n := r.counter.Waits(); n != 2 {
		t.Errorf("%d were throttled, want a connection and its request", n)
	}
}

// All clients behind a proxy share its address.
func TestProxyIsNotThrottled(t *testing.T) {
	r := newFixture(t, options{rate: 1, wrap: withLinger, exempt: func(netip.Addr) bool { return true }})
	for range 3 {
		r.dial().mustGet("/ok", "ok")
	}
	if n := r.counter.Waits(); n != 0 {
		t.Errorf("%d were throttled", n)
	}
}

// Rejected connections must not wait, or thousands of them could pile up in memory.
func TestRejectedConnectionsAreNotThrottled(t *testing.T) {
	const rate = 50
	r := newFixture(t, options{perAddress: 1, rate: rate, wrap: withLinger})
	r.dial().send("/wait")
	testkit.Eventually(r.t, "the connection is counted", func() bool { return r.addresses.Len() == 1 })
	for range 4 * rate {
		r.dial()
	}
	testkit.Eventually(r.t, "the connections over the limit are released", func() bool { return r.counter.Usage().Used <= 1+httpconn.SparePerAddress })
	if n := r.counter.Waits(); n != 0 {
		t.Errorf("%d were throttled", n)
	}
	close(r.release)
}
