package calloutconn_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/auth/calloutconn"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// fakeEngine is a server that sends info, reads CONNECT and PING, and then calls handle.
type fakeEngine struct {
	info       string
	handle     func(conn net.Conn, connect string)
	dialErr    error
	closeAfter bool // close after handle instead of waiting for the client
}

const id = "NSERVER"

func (fakeEngine) ServerID() string { return id }

func (fakeEngine) Down() bool { return false }

func (e fakeEngine) DialLink(netip.AddrPort) (net.Conn, []byte, error) {
	if e.dialErr != nil {
		return nil, nil, e.dialErr
	}
	client, server := net.Pipe()
	go func() { // exits after handle, or when the connection closes
		defer server.Close()
		in := bufio.NewReader(server)
		connect, err := in.ReadString('\n')
		if err != nil {
			return
		}
		ended := make(chan struct{})
		go func() { // exits when the connection closes
			defer close(ended)
			_, _ = io.Copy(io.Discard, in)
		}()
		e.handle(server, strings.TrimSpace(connect))
		if !e.closeAfter {
			<-ended
		}
	}()
	return client, []byte(e.info), nil
}

const goodInfo = `INFO {"server_id":"NSERVER","client_id":7,"xkey":"x"}` + "\r\n"

func replyWith(text string) func(net.Conn, string) {
	return func(conn net.Conn, _ string) { fmt.Fprint(conn, text) }
}

var key = session.Key{ServerID: id, ClientID: 7}

// newSignedJWT returns a user JWT and the authority that signed it.
func newSignedJWT(t *testing.T) (string, session.Authority) {
	t.Helper()
	issuer, err := nkeys.CreateAccount()
	if err != nil {
		t.Fatal(err)
	}
	user, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	public, err := user.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	claims := jwt.NewUserClaims(public)
	claims.Name, claims.Audience = "alice", "STATUS"
	claims.AllowedConnectionTypes.Add(jwt.ConnectionTypeInProcess)
	userJWT, err := claims.Encode(issuer)
	if err != nil {
		t.Fatal(err)
	}
	return userJWT, session.Authority{Issuer: claims.Issuer, Account: "STATUS"}
}

func TestDecideReportsServerAndCalloutOutcomes(t *testing.T) {
	good, authority := newSignedJWT(t)
	foreign, _ := newSignedJWT(t)
	denial := &session.Denial{Reason: "token expired", Final: true}
	for _, c := range []struct {
		name    string
		engine  fakeEngine
		callout func(*session.Registry)
		want    string // error substring; "" for a grant
	}{
		{"let in", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(r *session.Registry) { r.Grant(key, good) }, ""},
		{"denied with a reason", fakeEngine{info: goodInfo, handle: replyWith("-ERR 'Authorization Violation'\r\n")}, func(r *session.Registry) { r.Deny(key, denial) }, "token expired"},
		{"denial overrides the server's PONG", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(r *session.Registry) { r.Deny(key, denial) }, "token expired"},
		{"granted but rejected by the server", fakeEngine{info: goodInfo, handle: replyWith("-ERR 'maximum connections exceeded'\r\n")}, func(r *session.Registry) { r.Grant(key, good) }, "maximum connections exceeded"},
		{"accepted without a decision", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(*session.Registry) {}, session.ErrNoDecision.Reason},
		{"the server hangs up", fakeEngine{info: goodInfo, handle: replyWith(""), closeAfter: true}, func(r *session.Registry) { r.Grant(key, good) }, "closed without a decision"},
		{"overlong line", fakeEngine{info: goodInfo, handle: replyWith(strings.Repeat("x", 64<<10))}, func(*session.Registry) {}, "line is longer than"},
		{"grant is not a JWT", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(r *session.Registry) { r.Grant(key, "letmein") }, "user JWT"},
		{"grant from another issuer", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(r *session.Registry) { r.Grant(key, foreign) }, "expected the callout's issuer"},
		{"malformed INFO", fakeEngine{info: "HELLO\r\n", handle: replyWith("")}, func(*session.Registry) {}, "did not start with an INFO"},
		{"first line is not INFO", fakeEngine{info: "OFNI" + goodInfo[4:], handle: replyWith("")}, func(*session.Registry) {}, "did not start with an INFO"},
		{"an INFO without a client id", fakeEngine{info: `INFO {"server_id":"NSERVER"}`, handle: replyWith("")}, func(*session.Registry) {}, "did not start with an INFO"},
		{"an INFO without a server id", fakeEngine{info: `INFO {"client_id":7}`, handle: replyWith("")}, func(*session.Registry) {}, "did not start with an INFO"},
		{"no server", fakeEngine{dialErr: errors.New("it does not run")}, func(*session.Registry) {}, "it does not run"},
	} {
		t.Run(c.name, func(t *testing.T) {
			registry := session.NewRegistry()
			then := c.engine.handle
			c.engine.handle = func(conn net.Conn, connect string) { c.callout(registry); then(conn, connect) }
			dialer := calloutconn.New(c.engine, registry, calloutconn.Options{Authority: authority})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			g, err := dialer.Decide(ctx, session.Login{Token: "t"}, session.AccessRequest{})
			switch {
			case c.want == "" && (err != nil || g.User != "alice"):
				t.Errorf("got %+v, %v", g, err)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("got %v, want %q", err, c.want)
			}
			if _, open := registry.Ask(key); open {
				t.Error("the connection is still registered")
			}
			if got := dialer.Stats(); got.Opened != 1 || got.Kept != 0 {
				t.Errorf("%+v", got)
			}
		})
	}
}

func TestDecideRespectsDeadline(t *testing.T) {
	dialer := calloutconn.New(fakeEngine{info: goodInfo, handle: replyWith("")}, session.NewRegistry(), calloutconn.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := dialer.Decide(ctx, session.Login{}, session.AccessRequest{}); err == nil || !strings.Contains(err.Error(), "without a decision") {
		t.Errorf("got %v", err)
	}
}

func TestServeReportsCloseReason(t *testing.T) {
	for _, c := range []struct {
		name string
		then string
		want calloutconn.CloseInfo
	}{
		{"kicked", "", calloutconn.CloseInfo{ServerRuns: true}},
		{"expired", "-ERR 'User Authentication Expired'\r\n", calloutconn.CloseInfo{Last: "-ERR 'User Authentication Expired'\r\n", ServerRuns: true}},
	} {
		t.Run(c.name, func(t *testing.T) {
			registry := session.NewRegistry()
			good, authority := newSignedJWT(t)
			in := make(chan struct{})
			dialer := calloutconn.New(fakeEngine{info: goodInfo, handle: func(conn net.Conn, _ string) {
				registry.Grant(key, good)
				fmt.Fprint(conn, "PONG\r\n")
				<-in
				fmt.Fprint(conn, "PING\r\n"+c.then)
			}, closeAfter: c.then == ""}, registry, calloutconn.Options{Authority: authority})
			_, kept, err := dialer.Keep(t.Context(), session.Login{}, session.AccessRequest{})
			if err != nil {
				t.Fatal(err)
			}
			if got := dialer.Stats().Kept; got != 1 {
				t.Errorf("got %d open connections, want 1", got)
			}
			close(in)
			if got := kept.Serve(); got != c.want {
				t.Errorf("ended by %+v, want %+v", got, c.want)
			}
			kept.Close()
			if got := dialer.Stats().Kept; got != 0 {
				t.Errorf("got %d open connections, want 0", got)
			}
		})
	}
}

func TestLongestConnectFitsLineLimit(t *testing.T) {
	const maxTokenBytes = 4096
	for _, pad := range []string{"x", `"`, `\`, "<", "é"} {
		long := strings.Repeat("\x01", 1000)
		line, err := calloutconn.ConnectLine(session.Login{
			Token: strings.Repeat(pad, maxTokenBytes/len(pad)), User: strings.Repeat("c", 128), Name: long, Lang: long, Version: long,
		})
		if err != nil {
			t.Fatal(err)
		}
		connect, rest, _ := strings.Cut(string(line), "\r\n")
		if len(connect) > calloutconn.MaxConnectLineBytes(maxTokenBytes, false) || rest != "PING\r\n" {
			t.Errorf("%q: %d bytes, at most %d; then %q", pad, len(connect), calloutconn.MaxConnectLineBytes(maxTokenBytes, false), rest)
		}
	}
}

// The decision of an external callout can arrive slightly after the server's reply.
func TestDecideWaitsForLateExternalDecision(t *testing.T) {
	good, authority := newSignedJWT(t)
	for _, c := range []struct {
		name   string
		server string
		after  time.Duration
		settle func(*session.Registry)
		want   string        // error substring; "" for a grant
		within time.Duration // maximum duration
	}{
		{"a grant", "PONG\r\n", 2 * time.Second, func(r *session.Registry) { r.Grant(key, good) }, "", 2 * time.Second},
		{"a denial", "-ERR 'Authorization Violation'\r\n", 100 * time.Millisecond, func(r *session.Registry) { r.Deny(key, &session.Denial{Reason: "no"}) }, "no", 100 * time.Millisecond},
		{"accepted but no decision observed", "PONG\r\n", time.Hour, func(*session.Registry) {}, session.ErrNoDecision.Reason, 4 * time.Second},
		{"rejected without a reason", "-ERR 'Authorization Violation'\r\n", time.Hour, func(*session.Registry) {}, "rejected an auth callout connection", time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				registry := session.NewRegistry()
				timer := time.AfterFunc(c.after, func() { c.settle(registry) })
				defer timer.Stop()
				dialer := calloutconn.New(fakeEngine{info: goodInfo, handle: replyWith(c.server)}, registry, calloutconn.Options{Authority: authority, External: true})
				ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
				defer cancel()
				startedAt := time.Now()
				g, err := dialer.Decide(ctx, session.Login{}, session.AccessRequest{})
				if took := time.Since(startedAt); took > c.within {
					t.Errorf("took %v, want at most %v", took, c.within)
				}
				if c.want == "" && (err != nil || g.User != "alice") || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
					t.Errorf("got %+v, %v, want %q", g, err, c.want)
				}
			})
		})
	}
}

func TestDecideDeniesGrantWithoutRequiredConversation(t *testing.T) {
	good, authority := newSignedJWT(t) // covers no conversations
	registry := session.NewRegistry()
	dialer := calloutconn.New(fakeEngine{info: goodInfo, handle: func(conn net.Conn, connect string) {
		if !strings.Contains(connect, `"user":"c1,c2"`) {
			t.Errorf("unexpected CONNECT: %s", connect)
		}
		registry.Grant(key, good)
		fmt.Fprint(conn, "PONG\r\n")
	}}, registry, calloutconn.Options{Authority: authority, External: true})
	_, err := dialer.Decide(t.Context(), session.Login{User: "c1"}, session.AccessRequest{Join: "c1", Want: []status.ConversationID{"c1", "c2"}})
	var denial *session.Denial
	if !errors.As(err, &denial) || !denial.Final || denial.BadToken || denial.User != "alice" || denial.Reason != status.NotTheirs("c1") {
		t.Errorf("got %v", err)
	}
}
