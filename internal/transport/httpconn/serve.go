package httpconn

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"time"
)

// Serve runs server on l and counts its connections. The server must not have connection hooks
// of its own. onError is called if serving ends for a reason other than stop. stop waits for
// active requests, aborts those still running when its context ends, and returns once the
// listener is closed.
func Serve(l net.Listener, server *http.Server, c *Counter, onError func(error)) (stop func(context.Context) error) {
	pending := NewPendingConns()
	server.Handler = c.Handler(server.Handler)
	server.ConnContext = c.Context
	server.ConnState = func(conn net.Conn, s http.ConnState) {
		c.State(conn, s)
		pending.State(conn, s)
	}
	server.RegisterOnShutdown(pending.Close)
	serving, beginShutdown := context.WithCancel(context.Background())
	server.RegisterOnShutdown(beginShutdown)
	server.BaseContext = func(net.Listener) context.Context {
		return context.WithValue(context.Background(), servingKey{}, serving)
	}
	done := make(chan struct{})
	go func() { // exits on stop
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

type servingKey struct{}

// OnShutdown calls f when the server of a request begins to stop, unless cancel was called before.
// The server waits for its requests, so f should end one that may take long.
func OnShutdown(r *http.Request, f func()) (cancel func() bool) {
	serving, _ := r.Context().Value(servingKey{}).(context.Context)
	return context.AfterFunc(cmp.Or(serving, context.Background()), f)
}

// ReusableListener is a listener that outlives the server that accepts from it. Connections
// that arrive between two servers wait for the next one.
type ReusableListener struct{ *net.TCPListener }

// Close makes Accept fail until Reopen is called. The socket stays open.
func (l ReusableListener) Close() error { return l.SetDeadline(time.Unix(1, 0)) }

// Reopen returns the listener for the next server.
func (l ReusableListener) Reopen() (*net.TCPListener, error) {
	return l.TCPListener, l.SetDeadline(time.Time{})
}
