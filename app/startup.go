package app

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/web"
)

const (
	// startupConnsPerAddress is the connection limit per address during startup, when each
	// connection gets a single response.
	startupConnsPerAddress = 16
	// quickStopTimeout is the timeout of stopQuickly.
	quickStopTimeout = time.Second
)

// startupServer tells HTTP clients that the server is still starting. In a cluster,
// startup lasts until enough other nodes are up.
type startupServer struct {
	listener httpconn.ReusableListener // the HTTP listener, later taken over by startHTTP
	stop     func(context.Context) error
}

// startStartupServer opens the HTTP listener and starts responding to health checks.
func (a *App) startStartupServer(context.Context) error {
	if a.opts.HTTP == "" {
		return nil
	}
	l, err := httpconn.Listen(a.opts.HTTP)
	if err != nil {
		return err
	}
	a.httpAddr = l.Addr()
	a.startup.listener = httpconn.ReusableListener{TCPListener: l}
	a.startup.stop = a.serveHTTP(a.startup.listener, httpconn.New(httpconn.Options{
		Addresses: limit.NewCounters[netip.Prefix](limit.ConnectionsPerAddress, limit.Rule{Value: startupConnsPerAddress}),
		Total:     a.opts.Gateway.Limits.Connections,
		Spare:     a.opts.Gateway.SpareConnections,
		Exempt:    a.isTrustedProxy,
	}), a.startupRoutes())
	a.steps.add("close the HTTP socket", func(ctx context.Context) error {
		err := a.startup.stop(ctx)
		if closeErr := l.Close(); !errors.Is(closeErr, net.ErrClosed) { // startHTTP's server may have closed it
			err = errors.Join(err, closeErr)
		}
		return err
	})
	return nil
}

func (a *App) startupRoutes() http.Handler {
	mux := a.healthRoutes()
	mux.Handle("/", gateway.Starting())
	mux.Handle("/statuswire.js", web.Handler()) // a page does not repeat a failed download
	return httpapi.RelativeRedirects(mux)
}

// handOver stops the startup server and returns its listener for the main server.
func (s *startupServer) handOver(ctx context.Context) (net.Listener, error) {
	_ = stopQuickly(s.stop)(ctx)
	return s.listener.Reopen()
}

// stopQuickly limits an HTTP server's stop function to quickStopTimeout. Requests still pending
// then are aborted, and their clients retry.
func stopQuickly(stop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, quickStopTimeout)
		defer cancel()
		_ = stop(ctx)
		return nil
	}
}
