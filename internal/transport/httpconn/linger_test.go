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

func linger(l net.Listener, c *httpconn.Counter) net.Listener { return lingeringListener{l, c} }

func TestWhoStaysAfterTheLastAnswerIsLeftBehind(t *testing.T) {
	r := newRig(t, options{perAddress: 100, together: 100, wrap: linger})
	for range 40 { // more than are waited for at a time
		r.dial().mustGet("/last", "last")
	}
	r.nothingLeft()
}

func TestWhoHasTheLastAnswerMayComeAgainAtOnce(t *testing.T) {
	r := newRig(t, options{perAddress: 1, together: 100, wrap: linger})
	testkit.Eventually(r.t, "it counts for its address no more while it is there", func() bool {
		r.dial().mustGet("/last", "last")
		for r.counter.Usage().Used > 0 {
			if r.addresses.Len() == 0 && r.counter.Usage().Used > 0 {
				return true
			}
		}
		return false
	})
}

func TestIdleConnectionsDoNotHoldUpTheShutdown(t *testing.T) {
	r := newRig(t, options{together: 100, wrap: linger})
	for range 50 {
		r.dial().mustGet("/ok", "ok")
	}
	r.idles(50)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	began := time.Now()
	if err := r.server.Shutdown(ctx); err != nil || time.Since(began) > 25*time.Second { // lingering on each takes 50 s
		t.Errorf("%v after %v", err, time.Since(began))
	}
}

func TestOneAboveThoseWhoAreAnsweredWaitsUntilOneHasGone(t *testing.T) {
	r := newRig(t, options{together: 1, spare: 1})
	for range 2 {
		r.dial().ask("/wait")
	}
	testkit.Eventually(r.t, "they are there", func() bool { return r.counter.Usage().Used == 2 })
	c := r.dial()
	c.ask("/ok")
	testkit.Eventually(r.t, "one more has come", func() bool { return r.counter.Usage().Used == 3 })
	close(r.release)
	c.mustAnswer("ok")
	if got := r.heard(); got != "" {
		t.Errorf("heard %q", got)
	}
}

func TestSilentConnectionsHoldUpTheListenerOnce(t *testing.T) {
	r := newRig(t, options{together: 1, spare: 1})
	for range 2 {
		r.dial()
	}
	testkit.Eventually(r.t, "they are there", func() bool { return r.counter.Usage().Used == 2 })
	began := time.Now()
	for range 20 {
		if !r.dial().isClosed(testkit.WaitLimit) {
			t.Fatal("one more is open")
		}
	}
	if took := time.Since(began); took > 15*time.Second { // waiting for each takes 20 s
		t.Errorf("twenty were closed after %v", took)
	}
}
