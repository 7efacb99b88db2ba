package httpconn_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

// One address asked on and on, on connections that it kept, and had all processors.
func TestExcessRequestsAreThrottled(t *testing.T) {
	const rate = 20 // the connection's is one
	r := newFixture(t, options{rate: rate, wrap: withLinger})
	start := time.Now() // turns come back from the first one on
	c := r.dial()
	for range rate - 1 {
		c.mustGet("/ok", "ok")
	}
	if n := r.counter.Waits(); n != 0 {
		t.Errorf("%d have waited", n)
	}
	for range rate {
		c.mustGet("/ok", "ok")
	}
	if took := time.Since(start); took < 900*time.Millisecond || r.counter.Waits() == 0 {
		t.Errorf("%d requests took %v, and %d have waited", 2*rate-1, took, r.counter.Waits())
	}
}

func TestNewConnectionsCountTowardRate(t *testing.T) {
	r := newFixture(t, options{rate: 2, wrap: withLinger})
	r.dial().mustGet("/ok", "ok")
	r.dial().mustGet("/ok", "ok")
	if n := r.counter.Waits(); n != 2 {
		t.Errorf("%d have waited, want a connection and its request", n)
	}
}

// All who come by a proxy come from its address.
func TestProxyIsNotThrottled(t *testing.T) {
	r := newFixture(t, options{rate: 1, wrap: withLinger, exempt: func(netip.Addr) bool { return true }})
	for range 3 {
		r.dial().mustGet("/ok", "ok")
	}
	if n := r.counter.Waits(); n != 0 {
		t.Errorf("%d have waited", n)
	}
}

// They were closed, and waited all the same: thousands of them, with the memory of each.
func TestRejectedConnectionsAreNotThrottled(t *testing.T) {
	const rate = 50
	r := newFixture(t, options{perAddress: 1, rate: rate, wrap: withLinger})
	r.dial().send("/wait")
	testkit.Eventually(r.t, "it is there", func() bool { return r.addresses.Len() == 1 })
	for range 4 * rate {
		r.dial()
	}
	testkit.Eventually(r.t, "those above the limit have gone", func() bool { return r.counter.Usage().Used <= 1+httpconn.SparePerAddress })
	if n := r.counter.Waits(); n != 0 {
		t.Errorf("%d have waited", n)
	}
	close(r.release)
}
