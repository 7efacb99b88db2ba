package gateway_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gobwas/ws"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestTokenRefreshKeepsConnection(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.callout.set(func(c *fakeCallout) { c.lifetime = 10 * time.Minute })
	b := r.login("alice/old")
	b.sub("_INBOX.a", "1")
	b.sub("status.c1.engine", "2")
	r.callout.set(func(c *fakeCallout) { c.lifetime = time.Hour })
	calls := r.callout.count()
	b.send("PUB gateway.token _INBOX.a 9", "alice/new")
	var answer struct {
		Expires   time.Time
		ExpiresIn int `json:"expires_in"`
		Error     *struct {
			Code        int
			Description string
		}
	}
	_, body, _ := strings.Cut(b.expectMsg("_INBOX.a 1 "), "\t")
	testkit.Must(t, json.Unmarshal([]byte(body), &answer))
	if left := time.Until(answer.Expires); left < 50*time.Minute {
		t.Fatalf("expires in %v: %s", left, body)
	}
	if in := time.Duration(answer.ExpiresIn) * time.Second; in < 50*time.Minute || in > time.Hour {
		t.Fatalf("expires in %v: %s", in, body)
	}
	if got := r.callout.count() - calls; got != 1 {
		t.Fatalf("got %d callouts, want one that covers all conversations in use", got)
	}
	// The natsws tests cover running past the old token's expiry.
	r.store("c1", "engine", "still here")
	b.expectMsg("status.c1.engine 2 ")
}

func TestRejectedTokenRefreshChangesNothing(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	b := r.login("alice")
	b.sub("_INBOX.a", "1")
	b.sub("status.c1.engine", "2")
	for _, tt := range []struct{ token, want string }{
		{"bob", "another user's"},
		{"mallory", "token has a wrong signature"},
		{"", "no token"},
	} {
		r.callout.set(func(c *fakeCallout) {
			c.deny = func(user string) *session.Denial {
				if user == "mallory" {
					return &session.Denial{Reason: "token has a wrong signature", Final: true}
				}
				return nil
			}
		})
		b.send(fmt.Sprintf("PUB gateway.token _INBOX.a %d", len(tt.token)), tt.token)
		if got := b.expectMsg("_INBOX.a 1 "); !strings.Contains(got, tt.want) || !strings.Contains(got, `"code":401`) {
			t.Fatalf("token %q: got %q", tt.token, got)
		}
	}
	r.store("c1", "engine", "still here")
	b.expectMsg("status.c1.engine 2 ")
}

func TestKeepLinksTiesCalloutConnectionToSocket(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{KeepLinks: true})
	r.members.set("c1", "alice", true)
	a, b := r.login("alice"), r.login("alice")
	if st := r.calloutConns.Stats(); st.Kept != 2 {
		t.Fatalf("%+v: want one callout connection per socket", st)
	}
	b.sub("status.c1.engine", "1") // extending the grant replaces the callout connection
	testkit.Eventually(t, "two callout connections remain", func() bool { return r.calloutConns.Stats().Kept == 2 })
	a.send("PING")
	a.expect("PONG")
	_ = a.conn.Close()
	testkit.Eventually(t, "the callout connection is closed with its socket", func() bool { return r.calloutConns.Stats().Kept == 1 })
}

// If a socket closes while its grant is pending, the callout connection must not stay open
// until the grant expires.
func TestLateCalloutConnectionIsClosedAfterDisconnect(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{KeepLinks: true})
	r.members.set("c1", "alice", true)
	a := r.login("alice")
	a.sub("status.c1.engine", "1")
	opened, hold := r.calloutConns.Stats().Opened, make(chan struct{})
	r.callout.mu.Lock()
	r.callout.hold = hold
	r.callout.mu.Unlock()
	r.members.set("c1", "alice", false)
	r.gateway.AccessChanged("c1")
	testkit.Eventually(t, "a new grant is requested", func() bool { return r.calloutConns.Stats().Opened > opened })
	_ = a.conn.Close()
	testkit.Eventually(t, "the socket has gone", func() bool { return r.gateway.Stats().Sockets == 0 })
	close(hold)
	testkit.Eventually(t, "its callout connections are closed", func() bool { return r.calloutConns.Stats().Kept == 0 })
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	testkit.Must(t, r.gateway.Stop(ctx)) // waits for the pending grant
	if n := r.calloutConns.Stats().Kept; n != 0 {
		t.Errorf("%d callout connections are left", n)
	}
}

func TestServerRestartWithKeepLinksClosesWithRetryableCode(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{KeepLinks: true})
	r.members.set("c1", "alice", true)
	a := r.login("alice")
	if _, err := r.engine.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.expectClosed(1013)
	for _, rec := range r.auditRecords() {
		if rec.Kind == audit.KindKicked {
			t.Errorf("recorded %+v", rec)
		}
	}
}

func TestServerRestartKeepsClientsConnected(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	r.members.set("c1", "alice", true)
	r.members.set("c2", "bob", true)
	a := r.login("alice")
	a.sub("status.c1.engine", "1")
	if _, err := r.engine.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	r.store("c1", "engine", "after")
	a.expectMsg("status.c1.engine 1 ")
	b := r.login("bob") // authorized after the restart
	b.sub("status.c2.engine", "1")
	r.store("c2", "engine", "hello")
	b.expectMsg("status.c2.engine 1 ")
}

func TestStopTellsClientsToReconnect(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{})
	a, b := r.login("alice"), r.login("bob")
	ctx, cancel := context.WithTimeout(t.Context(), testkit.WaitLimit)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- r.gateway.Stop(ctx) }()
	a.expectClosed(ws.StatusGoingAway)
	b.expectClosed(ws.StatusGoingAway)
	_ = a.conn.Close()
	_ = b.conn.Close()
	testkit.Must(t, <-done)
	testkit.Must(t, r.gateway.Stop(ctx))
	resp, err := http.Get("http" + strings.TrimPrefix(r.url, "ws"))
	testkit.Must(t, err)
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusServiceUnavailable || resp.Header.Get("Retry-After") == "" {
		t.Fatalf("got %s", resp.Status)
	}
}

func TestStalledReaderIsClosedWithoutDelayingOthers(t *testing.T) {
	t.Parallel()
	r := newFixture(t, gateway.Options{MaxQueueBytes: 256 << 10})
	r.members.set("c1", "alice", true)
	stopped, good := r.login("alice"), r.login("alice")
	testkit.Must(t, stopped.conn.(*net.TCPConn).SetReadBuffer(4096))
	stopped.sub("status.c1.engine", "1")
	good.sub("status.c1.engine", "1")
	text := strings.Repeat("x", 32<<10)
	for i := 0; r.gateway.Stats().SlowCloses == 0; i++ {
		if i > 2000 {
			t.Fatal("not closed after 64 MB")
		}
		r.store("c1", "engine", text)
		good.expectMsg("status.c1.engine 1 ")
	}
	testkit.Eventually(t, "only the good one is left", func() bool { return r.gateway.Stats().Sockets == 1 })
	r.store("c1", "engine", "bye")
	good.expectMsg("status.c1.engine 1 ")
}
