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

// engine is a server of the test's own: it says info, reads CONNECT and PING, and then
// does what the test says.
type fakeEngine struct {
	info       string
	handle     func(conn net.Conn, connect string)
	dialErr    error
	closeAfter bool // when it has done that; else it waits for the other side to
}

const id = "NSERVER"

func (fakeEngine) ServerID() string { return id }

func (e fakeEngine) DialLink(netip.AddrPort) (net.Conn, []byte, error) {
	if e.dialErr != nil {
		return nil, nil, e.dialErr
	}
	client, server := net.Pipe()
	go func() { // ends with what the test does, or with the link
		defer server.Close()
		in := bufio.NewReader(server)
		connect, err := in.ReadString('\n')
		if err != nil {
			return
		}
		ended := make(chan struct{})
		go func() { // ends with the link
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

// signed is a user JWT, and who has signed it.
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
		want    string // of the error; "" for a grant
	}{
		{"let in", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(r *session.Registry) { r.Grant(key, good) }, ""},
		{"denied with a reason", fakeEngine{info: goodInfo, handle: replyWith("-ERR 'Authorization Violation'\r\n")}, func(r *session.Registry) { r.Deny(key, denial) }, "token expired"},
		{"a denial counts whatever the server says", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(r *session.Registry) { r.Deny(key, denial) }, "token expired"},
		{"a verdict that the server does not follow", fakeEngine{info: goodInfo, handle: replyWith("-ERR 'maximum connections exceeded'\r\n")}, func(r *session.Registry) { r.Grant(key, good) }, "maximum connections exceeded"},
		{"let in without a verdict", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(*session.Registry) {}, session.ErrNoDecision.Reason},
		{"the server hangs up", fakeEngine{info: goodInfo, handle: replyWith(""), closeAfter: true}, func(r *session.Registry) { r.Grant(key, good) }, "closed without a decision"},
		{"a line without an end", fakeEngine{info: goodInfo, handle: replyWith(strings.Repeat("x", 64<<10))}, func(*session.Registry) {}, "line is longer than"},
		{"a verdict that is no JWT", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(r *session.Registry) { r.Grant(key, "letmein") }, "user JWT"},
		{"a verdict of somebody else", fakeEngine{info: goodInfo, handle: replyWith("PONG\r\n")}, func(r *session.Registry) { r.Grant(key, foreign) }, "expected the callout's issuer"},
		{"an INFO that is none", fakeEngine{info: "HELLO\r\n", handle: replyWith("")}, func(*session.Registry) {}, "did not start with an INFO"},
		{"another line than INFO", fakeEngine{info: "OFNI" + goodInfo[4:], handle: replyWith("")}, func(*session.Registry) {}, "did not start with an INFO"},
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
				t.Error("the link is in the registry still")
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
				t.Errorf("%d are kept", got)
			}
			close(in)
			if got := kept.Serve(); got != c.want {
				t.Errorf("ended by %+v, want %+v", got, c.want)
			}
			kept.Close()
			if got := dialer.Stats().Kept; got != 0 {
				t.Errorf("%d are kept", got)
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

// A service of somebody else's is heard a little later than the server's answer.
func TestDecideWaitsForLateExternalDecision(t *testing.T) {
	good, authority := newSignedJWT(t)
	for _, c := range []struct {
		name   string
		server string
		after  time.Duration
		settle func(*session.Registry)
		want   string        // of the error; "" for a grant
		within time.Duration // at most
	}{
		{"a grant", "PONG\r\n", 2 * time.Second, func(r *session.Registry) { r.Grant(key, good) }, "", 2 * time.Second},
		{"a denial", "-ERR 'Authorization Violation'\r\n", 100 * time.Millisecond, func(r *session.Registry) { r.Deny(key, &session.Denial{Reason: "no"}) }, "no", 100 * time.Millisecond},
		{"a grant that nobody hears of", "PONG\r\n", time.Hour, func(*session.Registry) {}, session.ErrNoDecision.Reason, 4 * time.Second},
		{"a refusal without a reason", "-ERR 'Authorization Violation'\r\n", time.Hour, func(*session.Registry) {}, "rejected an auth callout connection", time.Second},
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
					t.Errorf("it took %v, at most %v", took, c.within)
				}
				if c.want == "" && (err != nil || g.User != "alice") || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
					t.Errorf("got %+v, %v, want %q", g, err, c.want)
				}
			})
		})
	}
}

func TestDecideDeniesGrantWithoutRequiredConversation(t *testing.T) {
	good, authority := newSignedJWT(t) // it covers none
	registry := session.NewRegistry()
	dialer := calloutconn.New(fakeEngine{info: goodInfo, handle: func(conn net.Conn, connect string) {
		if !strings.Contains(connect, `"user":"c1,c2"`) {
			t.Errorf("the service is asked %s", connect)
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
