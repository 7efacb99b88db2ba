package access

import (
	"context"
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/calloutconn"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// Authorizer decides logins and issues grants.
type Authorizer interface {
	// Decide returns the grant from a signed user JWT. A denial is returned as a
	// *session.Denial; any other error is transient. It returns early when ctx is done.
	Decide(ctx context.Context, login session.Login, request session.AccessRequest) (*session.Grant, error)
}

// CalloutDialer replaces Authorizer when Options.KeepCalloutConns is set. It obtains the grant
// over a connection to nats-server that stays open as long as the client.
type CalloutDialer interface {
	Keep(ctx context.Context, login session.Login, request session.AccessRequest) (*session.Grant, *calloutconn.Conn, error)
}

// requestGrant waits for a free slot and requests a grant. If callout connections are kept, it
// also returns the open connection, which the caller then owns. A denial is returned as a
// *session.Denial.
func (a *Access) requestGrant(ctx context.Context, login session.Login, request session.AccessRequest) (*session.Grant, *calloutconn.Conn, error) {
	select {
	case a.slots <- struct{}{}:
		defer func() { <-a.slots }()
	case <-ctx.Done():
		return nil, nil, fmt.Errorf("wait in the authorization queue: %w", ctx.Err())
	}
	ctx, cancel := context.WithTimeout(ctx, a.opts.DecisionTimeout)
	defer cancel()
	a.decisions.Add(1)
	if a.opts.KeepCalloutConns {
		return a.deps.Dialer.Keep(ctx, login, request)
	}
	grant, err := a.deps.Authorizer.Decide(ctx, login, request)
	return grant, nil, err
}

// setCalloutConn replaces the credential's callout connection with l. If l closes unexpectedly,
// the clients are closed too.
func (c *Credential) setCalloutConn(l *calloutconn.Conn) {
	c.mu.Lock()
	old := c.calloutConn
	c.calloutConn = l
	c.mu.Unlock()
	if old != nil {
		old.Close()
	}
	c.access.tasks.Go(func() { // exits when the connection or the credential is closed
		if end := l.Serve(); !end.Ours {
			c.onCalloutConnClosed(clienterr.CloseCalloutConnEnded(end.Last, end.ServerRuns))
		}
	})
}

// onCalloutConnClosed closes the clients after their callout connection closed unexpectedly,
// including a client that is still logging in.
func (c *Credential) onCalloutConnClosed(reason clienterr.CloseReason) {
	c.mu.Lock()
	c.connCloseReason = &reason
	c.mu.Unlock()
	c.closeAll(reason)
}
