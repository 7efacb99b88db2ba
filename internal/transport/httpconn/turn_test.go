package httpconn_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

// One address asked on and on, on connections that it kept, and had all processors.
func TestWhoAsksForTooMuchWaits(t *testing.T) {
	const turns = 20 // the connection's is one
	r := newRig(t, options{turns: turns, wrap: linger})
	began := time.Now() // turns come back from the first one on
	c := r.dial()
	for range turns - 1 {
		c.mustGet("/ok", "ok")
	}
	if n := r.counter.Waits(); n != 0 {
		t.Errorf("%d have waited", n)
	}
	for range turns {
		c.mustGet("/ok", "ok")
	}
	if took := time.Since(began); took < 900*time.Millisecond || r.counter.Waits() == 0 {
		t.Errorf("%d requests took %v, and %d have waited", 2*turns-1, took, r.counter.Waits())
	}
}

func TestEachConnectionTakesATurn(t *testing.T) {
	r := newRig(t, options{turns: 2, wrap: linger})
	r.dial().mustGet("/ok", "ok")
	r.dial().mustGet("/ok", "ok")
	if n := r.counter.Waits(); n != 2 {
		t.Errorf("%d have waited, want a connection and its request", n)
	}
}

// All who come by a proxy come from its address.
func TestAProxyNeverWaits(t *testing.T) {
	r := newRig(t, options{turns: 1, wrap: linger, exempt: func(netip.Addr) bool { return true }})
	for range 3 {
		r.dial().mustGet("/ok", "ok")
	}
	if n := r.counter.Waits(); n != 0 {
		t.Errorf("%d have waited", n)
	}
}

// They were closed, and waited all the same: thousands of them, with the memory of each.
func TestWhoIsRefusedWaitsForNoTurn(t *testing.T) {
	const turns = 50
	r := newRig(t, options{perAddress: 1, turns: turns, wrap: linger})
	r.dial().ask("/wait")
	testkit.Eventually(r.t, "it is there", func() bool { return r.addresses.Len() == 1 })
	for range 4 * turns {
		r.dial()
	}
	testkit.Eventually(r.t, "those above the limit have gone", func() bool { return r.counter.Usage().Used <= 1+httpconn.SparePerAddress })
	if n := r.counter.Waits(); n != 0 {
		t.Errorf("%d have waited", n)
	}
	close(r.release)
}
