package natsws_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"go.uber.org/goleak"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/natsws"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/internal/transport/websocket"
	"github.com/statuswire/statuswire/status"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeAuthorizer gives every login the same subscribe permissions, and admits no one to further
// conversations.
type fakeAuthorizer struct{ sub jwt.Permission }

func (j fakeAuthorizer) Decide(context.Context, session.Login, session.AccessRequest) (*session.Grant, error) {
	claims := jwt.NewUserClaims("of a test")
	claims.Name = "alice"
	claims.Sub = j.sub
	return session.GrantOf(claims)
}

func (fakeAuthorizer) Admits(context.Context, status.ConversationID, status.UserID) (bool, error) {
	return false, nil
}

func (fakeAuthorizer) Categories(context.Context, status.ConversationID) ([]status.Category, error) {
	return status.DefaultCategories(), nil
}

// noSlot is a Slot without limits.
type noSlot struct{}

func (noSlot) CheckFailures() limit.Result         { return limit.Result{} }
func (noSlot) RecordFailure()                      {}
func (noSlot) LoggedIn(status.UserID) limit.Result { return limit.Result{} }
func (noSlot) LogOut()                             {}
func (noSlot) Release()                            {}

// newEndpoint returns an endpoint without a NATS server or fan-out.
func newEndpoint(tb testing.TB, j fakeAuthorizer) *natsws.Endpoint {
	e, _ := newEndpointWith(tb, access.Deps{Authorizer: j, Directory: j})
	return e
}

const (
	loginTimeout = testkit.WaitLimit
	pingInterval = time.Hour
	pongTimeout  = time.Hour
)

func newEndpointWith(tb testing.TB, deps access.Deps) (*natsws.Endpoint, *clientconn.Hub) {
	limits := limit.DefaultOptions()
	logger := slog.New(slog.DiscardHandler)
	a := access.New(deps, access.Options{
		MaxTokenBytes: 4096, DecisionTimeout: testkit.WaitLimit, LoginTimeout: loginTimeout, MaxConcurrentDecisions: 1,
		GrantChanges: limits.GrantChanges, Idle: access.IdleOptions{}.WithDefaults(), Logger: logger,
	})
	hub := clientconn.NewHub(clientconn.Deps{Access: a, Relay: new(relay.Relay)}, clientconn.Options{
		Limits: limits, MaxQueueBytes: 1 << 20, WriteTimeout: time.Hour, AckInterval: time.Second, Logger: logger,
	})
	limits.Frames.Value = limit.Unlimited // a time-based limit would make results nondeterministic
	e, err := natsws.New(hub, natsws.Options{
		MaxControlLineBytes: 4096, MaxPayloadBytes: 64 << 10, Operations: limits.Operations, Frames: limits.Frames,
		ConnectTimeout: time.Hour, PingInterval: pingInterval, PongTimeout: pongTimeout, Logger: logger,
	})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { a.Stop(context.Background()) })
	return e, hub
}

// readFrames feeds the chunks to a socket and returns how it closes.
func readFrames(e *natsws.Endpoint, chunks ...[]byte) (err string, code uint16, reason string) {
	conn := &scriptedConn{chunks: chunks}
	s := e.NewSocket(conn, websocket.NewReadBuffer(nil, conn), websocket.Handshake{}, netip.AddrPort{}, noSlot{}, "")
	end := s.ReadAll()
	return end.Err, uint16(end.Code), end.Reason
}

// receivers returns one subscription for each connection, logged in with the permissions of j.
func receivers(tb testing.TB, j fakeAuthorizer, conns []net.Conn, sid func(i int) string) []fanout.Receiver {
	e := newEndpoint(tb, j)
	all := make([]fanout.Receiver, len(conns))
	for i, conn := range conns {
		s := e.NewSocket(conn, nil, websocket.Handshake{}, netip.AddrPort{}, noSlot{}, "")
		if err := s.LogIn(session.Login{Token: "token"}, ""); err != nil {
			tb.Fatal(err)
		}
		all[i] = s.Receiver("status.c1.engine", sid(i))
	}
	return all
}

// scriptedConn returns its chunks from Read in order, and discards writes.
type scriptedConn struct {
	net.Conn
	chunks [][]byte
}

func (c *scriptedConn) Read(p []byte) (int, error) {
	for len(c.chunks) > 0 {
		n := copy(p, c.chunks[0])
		c.chunks[0] = c.chunks[0][n:]
		if len(c.chunks[0]) == 0 {
			c.chunks = c.chunks[1:]
		}
		if n > 0 {
			return n, nil
		}
	}
	return 0, io.EOF
}

func (c *scriptedConn) Write(p []byte) (int, error)      { return len(p), nil }
func (c *scriptedConn) Close() error                     { return nil }
func (c *scriptedConn) SetReadDeadline(time.Time) error  { return nil }
func (c *scriptedConn) SetWriteDeadline(time.Time) error { return nil }
