package natsws_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gobwas/ws"
	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/testutil/wstest"
	"github.com/statuswire/statuswire/internal/transport/websocket"
	"github.com/statuswire/statuswire/status"
)

// These tests run a socket over a pipe, so that synctest controls its timers.

const grantLifetime = 10 * time.Minute

// expiringAuthorizer accepts tokens that are durations: "1m" expires one minute after start.
type expiringAuthorizer struct {
	fakeAuthorizer
	start  time.Time
	lookup func(context.Context) error // result of every directory lookup
}

func (expiringAuthorizer) Admits(context.Context, status.ConversationID, status.UserID) (bool, error) {
	return true, nil
}

func (e expiringAuthorizer) Decide(ctx context.Context, login session.Login, ask session.AccessRequest) (*session.Grant, error) {
	if ask.Join != "" || len(ask.Want) > 0 {
		return nil, e.lookup(ctx)
	}
	valid, err := time.ParseDuration(login.Token)
	if err != nil {
		return nil, err
	}
	claims := jwt.NewUserClaims("of a test")
	claims.Name = "alice"
	claims.Sub.Allow.Add("_INBOX.>")
	claims.Expires = min(e.start.Add(valid).Unix(), time.Now().Add(grantLifetime).Unix())
	return session.GrantOf(claims)
}

// pipeClient is the client's end of a socket.
type pipeClient struct {
	t        *testing.T
	conn     net.Conn
	start    time.Time
	dead     atomic.Bool // ignore pings
	received logtest.Log
	closed   chan []byte // the payload of the close frame
}

func dialPipe(t *testing.T, lookup func(context.Context) error) *pipeClient {
	client, server := net.Pipe()
	c := &pipeClient{t: t, conn: client, start: time.Now(), closed: make(chan []byte, 1)}
	decider := expiringAuthorizer{start: c.start, lookup: lookup}
	e, hub := newEndpointWith(t, access.Deps{Authorizer: decider, Directory: decider})
	s := e.NewSocket(server, websocket.NewReadBuffer(nil, server), websocket.Handshake{}, netip.AddrPort{}, noSlot{}, "")
	if !hub.Serve(&s.Session) {
		t.Fatal("the hub rejects the socket")
	}
	t.Cleanup(func() {
		client.Close()
		time.Sleep(time.Minute) // wait for the socket to finish lingering
	})
	go c.read()
	return c
}

func (c *pipeClient) read() {
	defer close(c.closed)
	for {
		f, err := wstest.ReadFrame(c.conn)
		switch {
		case err != nil:
			return
		case f.Header.OpCode == ws.OpClose:
			c.closed <- f.Payload
			return
		case f.Header.OpCode != ws.OpPing:
			_, _ = c.received.Write(f.Payload)
		case !c.dead.Load():
			_ = c.write(ws.NewPongFrame(f.Payload)) // on error, the next read fails too
		}
	}
}

func (c *pipeClient) write(f ws.Frame) error {
	_, err := c.conn.Write(ws.MustCompileFrame(ws.MaskFrame(f)))
	return err
}

func (c *pipeClient) send(lines ...string) {
	c.t.Helper()
	testkit.Must(c.t, c.write(ws.NewBinaryFrame([]byte(strings.Join(lines, "\r\n")+"\r\n"))))
	synctest.Wait()
}

// expectClose checks the close frame and its time. No -ERR may precede it, because NATS clients
// do not reconnect after one.
func (c *pipeClient) expectClose(after time.Duration, code ws.StatusCode, reason string) {
	c.t.Helper()
	select {
	case payload := <-c.closed:
		gotCode, gotReason := ws.ParseCloseFrameData(payload)
		if took := time.Since(c.start); took != after || gotCode != code || !strings.Contains(gotReason, reason) {
			c.t.Errorf("closed after %v with %d %q, want %v, %d %q", took, gotCode, gotReason, after, code, reason)
		}
	case <-time.After(2 * after):
		c.t.Errorf("still open after %v", time.Since(c.start))
	}
	if strings.Contains(c.received.String(), "-ERR") {
		c.t.Errorf("received %q", &c.received)
	}
}

func TestGrantIsRenewedUntilTokenExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialPipe(t, nil)
		c.send(`CONNECT {"auth_token":"5h30m"}`) // spans many grant renewals and several pings
		c.expectClose(5*time.Hour+30*time.Minute, 1000, "expired")
	})
}

func TestTokenRefreshExtendsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialPipe(t, nil)
		c.send(`CONNECT {"auth_token":"1m"}`, "SUB _INBOX.* 1")
		c.send("PUB gateway.token _INBOX.a 3", "30m")
		time.Sleep(2 * time.Minute)
		c.send("PUB gateway.subscriptions _INBOX.b 0", "")
		if !strings.Contains(c.received.String(), "MSG _INBOX.b 1 ") {
			t.Errorf("the subscription did not outlast the old token: received %q", &c.received)
		}
		c.expectClose(30*time.Minute, 1000, "expired")
	})
}

// Clients do not resend a denied SUB, but they do resubscribe after a close.
func TestUndecidedSubClosesSocketAfterLoginTimeout(t *testing.T) {
	for name, lookup := range map[string]func(context.Context) error{
		"down":   func(context.Context) error { return directory.ErrUnavailable },
		"slow":   func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"broken": func(context.Context) error { return errors.New("no such table") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := dialPipe(t, lookup)
				c.send(`CONNECT {"auth_token":"1h"}`)
				c.send("SUB status.c1.engine 1")
				c.expectClose(loginTimeout, 1013, "not available just now: try again")
			})
		})
	}
}

func TestMissedPongClosesSocket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dialPipe(t, nil)
		c.dead.Store(true)
		c.send(`CONNECT {"auth_token":"24h"}`)
		pingAt := pause.Deadline(c.start, pingInterval) // slightly early, with other sockets' pings
		c.expectClose(pingAt.Sub(c.start)+pongTimeout, 1001, "")
	})
}
