package httpconn

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"
)

// Serve has the server, which has no hooks of its own, take connections of the listener
// and counts them. failed hears why it takes none any more, unless stop has ended it. stop
// waits for the requests that are under way, cuts off those that take longer than its
// context, and returns when the listener is closed.
func Serve(l net.Listener, server *http.Server, c *Counter, onError func(error)) (stop func(context.Context) error) {
	pending := NewPendingConns()
	server.Handler = c.Handler(server.Handler)
	server.ConnContext = c.Context
	server.ConnState = func(conn net.Conn, s http.ConnState) {
		c.State(conn, s)
		pending.State(conn, s)
	}
	server.RegisterOnShutdown(pending.Close)
	done := make(chan struct{})
	go func() { // ends with stop
		defer close(done)
		if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			onError(err)
		}
	}()
	return func(ctx context.Context) error {
		err := server.Shutdown(ctx)
		if err != nil {
			err = errors.Join(err, server.Close())
		}
		<-done
		return err
	}
}

// Lent is a listener that outlives the server which takes from it. Who comes when that has
// ended waits for the next one.
type ReusableListener struct{ *net.TCPListener }

// Close ends Accept, until Back.
func (l ReusableListener) Close() error { return l.SetDeadline(time.Unix(1, 0)) }

// Back is the listener for the next server.
func (l ReusableListener) Reopen() (*net.TCPListener, error) {
	return l.TCPListener, l.SetDeadline(time.Time{})
}
