package natsconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nuid"
)

// probeTimeout only satisfies nats.go. The caller's context is the real limit.
const probeTimeout = time.Hour

// ErrInboxDenied means that a connection may not subscribe to its replies.
var ErrInboxDenied = errors.New("the key may not receive replies")

// Inbox finds an inbox prefix at which a connection can receive replies. The server executes a
// request even if it has denied the subscription for the reply, so this must precede the first one.
// It is safe for concurrent use.
type Inbox struct {
	nc       *nats.Conn
	prefixes []string
	probing  chan struct{}
	found    atomic.Pointer[string]
}

// NewInbox returns an Inbox that tries the connection's own prefix, and then the others.
func NewInbox(nc *nats.Conn, others ...string) *Inbox {
	return &Inbox{nc: nc, prefixes: append([]string{""}, others...), probing: make(chan struct{}, 1)}
}

// Prefix returns the first permitted prefix, which is "" for the connection's own. Only the calls
// up to the first success ask the server. The error wraps ErrInboxDenied if none is permitted.
func (i *Inbox) Prefix(ctx context.Context) (string, error) {
	if found := i.found.Load(); found != nil {
		return *found, nil
	}
	select {
	case i.probing <- struct{}{}:
		defer func() { <-i.probing }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	if found := i.found.Load(); found != nil {
		return *found, nil
	}
	if i.nc == nil {
		return "", nats.ErrInvalidConnection
	}
	own := cmp.Or(i.nc.Opts.InboxPrefix, strings.TrimSuffix(nats.InboxPrefix, "."))
	for _, prefix := range i.prefixes {
		permitted, err := i.probe(ctx, cmp.Or(prefix, own))
		if err != nil {
			return "", err
		}
		if permitted {
			i.found.Store(&prefix)
			return prefix, nil
		}
	}
	return "", fmt.Errorf("%w at the inbox prefix %s", ErrInboxDenied, own)
}

// probe subscribes to a subject like the one that nats.go uses for replies.
func (i *Inbox) probe(ctx context.Context, prefix string) (permitted bool, err error) {
	before := i.nc.LastError()
	subject := prefix + "." + nuid.Next()
	if !i.nc.Opts.UseOldRequestStyle {
		subject += ".*"
	}
	sub, err := i.nc.SubscribeSync(subject)
	if err != nil {
		return false, err
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only on a closed connection
	err = Flush(ctx, i.nc, probeTimeout)
	if errors.Is(err, nats.ErrConnectionClosed) && !i.nc.IsClosed() { // nats.go 1.56 reports a reconnect so
		return false, nats.ErrDisconnected
	}
	// A denial arrives before the flush's reply. That of another user of the connection may have replaced it.
	last := i.nc.LastError()
	denied := last != before && errors.Is(last, nats.ErrPermissionViolation) && strings.Contains(last.Error(), `Subscription to "`+prefix+".")
	return !denied, err
}
