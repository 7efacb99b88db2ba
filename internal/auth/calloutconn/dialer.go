package calloutconn

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/status"
)

// Engine is the embedded server.
type Engine interface {
	// ServerID returns the id of the running server. It changes on a restart, and is "" while
	// no server is running.
	ServerID() string
	// Down reports whether a restart is in progress. The old server closes connections before it stops.
	Down() bool
	// DialLink opens an in-process connection that appears to come from the client's address,
	// and returns it with the server's INFO line. The connection is a synchronous pipe.
	DialLink(client netip.AddrPort) (conn net.Conn, info []byte, err error)
}

// Dialer opens callout connections. It is safe for concurrent use.
type Dialer struct {
	engine   Engine
	sessions *session.Registry
	opts     Options
	opened   atomic.Uint64
	active   atomic.Int64
}

// Options configures a Dialer.
type Options struct {
	// Authority identifies the trusted issuer of user JWTs. Required.
	Authority session.Authority
	// External must be set for an external auth callout, which sees only the CONNECT line. The
	// `user` field then lists the requested conversations, separated by commas. The decision
	// may arrive slightly after the server's reply.
	External bool
}

// New returns a Dialer for the engine's server. The callout reads the requested access from
// sessions and stores its decision there.
func New(engine Engine, sessions *session.Registry, opts Options) *Dialer {
	return &Dialer{engine: engine, sessions: sessions, opts: opts}
}

// Stats counts callout connections.
type Stats struct {
	Opened uint64 // total since New
	Kept   int64  // currently open after their decision
}

// Stats returns the current counts.
func (d *Dialer) Stats() Stats { return Stats{Opened: d.opened.Load(), Kept: d.active.Load()} }

// Decide authorizes the login through the server and returns the grant. A denial is returned as
// a *session.Denial; any other error is transient. It respects the deadline of ctx.
func (d *Dialer) Decide(ctx context.Context, login session.Login, request session.AccessRequest) (*session.Grant, error) {
	grant, k, err := d.open(ctx, login, request)
	if err != nil {
		return nil, err
	}
	_ = k.conn.Close()
	return grant, nil
}

// Keep is like Decide but leaves the connection open, so that the client appears in the
// server's reports and the server can disconnect it. The caller must call Serve and Close.
func (d *Dialer) Keep(ctx context.Context, login session.Login, request session.AccessRequest) (*session.Grant, *Conn, error) {
	grant, k, err := d.open(ctx, login, request)
	if err != nil {
		return nil, nil, err
	}
	d.active.Add(1)
	return grant, &Conn{wire: k, dialer: d}, nil
}

func (d *Dialer) open(ctx context.Context, login session.Login, request session.AccessRequest) (*session.Grant, *wireConn, error) {
	d.opened.Add(1)
	conn, info, err := d.engine.DialLink(login.Remote)
	if err != nil {
		return nil, nil, fmt.Errorf("open an auth callout connection: %w", err)
	}
	k := newWireConn(conn)
	grant, err := d.handshake(ctx, k, info, login, request)
	if err != nil {
		_ = conn.Close()
		return nil, nil, err
	}
	return grant, k, nil
}

func (d *Dialer) handshake(ctx context.Context, k *wireConn, info []byte, login session.Login, request session.AccessRequest) (*session.Grant, error) {
	deadline, _ := ctx.Deadline() // zero means no deadline
	if err := k.conn.SetDeadline(deadline); err != nil {
		return nil, err
	}
	key, err := readInfo(info)
	if err != nil {
		return nil, err
	}
	k.serverID = key.ServerID
	entry, err := d.sessions.Open(key, request)
	if err != nil {
		return nil, err
	}
	defer entry.Close()
	if d.opts.External {
		login.User = request.String()
	}
	connect, err := connectLine(login)
	if err != nil {
		return nil, err
	}
	// The pipe is synchronous, and the server may write before it has read everything, so write
	// in a goroutine. It exits when the write completes or the deadline passes.
	go func() { _, _ = k.conn.Write(connect) }()

	replyErr := k.readLoginReply()
	if d.opts.External {
		waitForDecision(ctx, entry, replyErr == nil)
	}
	userJWT, denial := entry.Verdict()
	switch {
	case denial != nil && denial != session.ErrNoDecision:
		return nil, denial
	case replyErr != nil:
		return nil, replyErr
	case denial != nil:
		return nil, denial
	}
	if err := k.conn.SetDeadline(time.Time{}); err != nil {
		return nil, err
	}
	grant, err := d.opts.Authority.Grant(userJWT, time.Now())
	if err == nil && request.Join != "" && !grant.Covers(request.Join) {
		return nil, &session.Denial{Reason: status.NotTheirs(string(request.Join)), Final: true, User: grant.User}
	}
	return grant, err
}

// denialWait is how long to wait for the reason after the server rejects a login. If none
// arrives, the failure is treated as transient.
const denialWait = 250 * time.Millisecond

// waitForDecision waits for the callout's decision after the server has replied.
func waitForDecision(ctx context.Context, entry *session.PendingLogin, granted bool) {
	if !granted {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, denialWait)
		defer cancel()
	}
	select {
	case <-entry.Settled():
	case <-ctx.Done():
	}
}
