// Package natsconn has the steps that components share when they start and stop listening on a
// NATS connection.
package natsconn

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"
)

// Flush waits until the server has processed all earlier messages and subscriptions, for at most
// timeout. nats.go rejects a flush whose context has no deadline.
func Flush(ctx context.Context, nc *nats.Conn, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return nc.FlushWithContext(ctx)
}

// Unsubscribe ends a subscription, which may be nil. One that has already ended is no error.
func Unsubscribe(sub *nats.Subscription) error {
	if err := sub.Unsubscribe(); !errors.Is(err, nats.ErrConnectionClosed) && !errors.Is(err, nats.ErrBadSubscription) {
		return err
	}
	return nil
}

// AwaitHandlers is like Flush, and then waits until the handlers of nc's subscriptions have
// processed the messages that arrived so far.
func AwaitHandlers(ctx context.Context, nc *nats.Conn, timeout time.Duration) error {
	if err := Flush(ctx, nc, timeout); err != nil {
		return err
	}
	return AwaitReceived(ctx, nc)
}

// AwaitReceived is like AwaitHandlers without the flush, so it also works while nc is disconnected.
func AwaitReceived(ctx context.Context, nc *nats.Conn) error {
	handled := make(chan struct{})
	if err := nc.Barrier(func() { close(handled) }); err != nil {
		return err
	}
	select {
	case <-handled:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
