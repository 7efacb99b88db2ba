package access

import (
	"context"
	"fmt"

	"github.com/statuswire/statuswire/internal/auth/calloutconn"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// Verdicts is where the grant of a login comes from.
type Authorizer interface {
	// Decide returns the grant of a signed user JWT. A denial is a *session.Denial;
	// any other error is passing. It gives up at the deadline of ctx.
	Decide(ctx context.Context, login session.Login, request session.AccessRequest) (*session.Grant, error)
}

// Links is where it comes from with Options.KeepLinks: by a link to the server, which
// lives as long as the browser.
type CalloutDialer interface {
	Keep(ctx context.Context, login session.Login, request session.AccessRequest) (*session.Grant, *calloutconn.Conn, error)
}

// verdict asks for a grant when it is the login's turn. The link is nil unless links
// are kept; then it is open, and the caller's. A denial is a *session.Denial.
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

// keepLink makes l the credential's link, in place of an earlier one. Its end ends the
// browsers.
func (c *Credential) setCalloutConn(l *calloutconn.Conn) {
	c.mu.Lock()
	old := c.calloutConn
	c.calloutConn = l
	c.mu.Unlock()
	if old != nil {
		old.Close()
	}
	c.access.tasks.Go(func() { // ends with the link, which ends with the credential
		if end := l.Serve(); !end.Ours {
			c.onCalloutConnClosed(clienterr.CloseLinkEnded(end.Last, end.ServerRuns))
		}
	})
}

// linkEnded has the browsers of a link that has ended by itself end; the one that is
// still on its way in, too.
func (c *Credential) onCalloutConnClosed(reason clienterr.Closing) {
	c.mu.Lock()
	c.connCloseReason = &reason
	c.mu.Unlock()
	c.closeAll(reason)
}
