package app

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/gateway"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

const (
	// earlyPerAddress is how many connections an address may have while the server starts:
	// each gets one answer.
	startupConnsPerAddress = 16
	// moment is what soon waits.
	quickStopTimeout = time.Second
)

// early says that the server is about to start to whoever comes before it has: in a
// cluster that lasts until enough of the others are there.
type startupServer struct {
	listener   httpconn.ReusableListener // of HTTP, which startHTTP goes on with
	stop       func(context.Context) error
	rejectConn *nats.Conn // on which statuses are refused; nil: on none
}

// startEarly opens the HTTP address. Health checks have their answer from now on.
func (a *App) startStartupServer(context.Context) error {
	l, err := httpconn.Listen(a.opts.HTTP)
	if err != nil {
		return err
	}
	a.httpAddr, a.startup.listener = l.Addr(), httpconn.ReusableListener{TCPListener: l}
	mux := a.healthRoutes()
	mux.Handle("/", gateway.Starting())
	a.startup.stop = a.serveHTTP(a.startup.listener, httpconn.New(httpconn.Options{
		Addresses: limit.NewCounters[netip.Prefix](limit.ConnectionsPerAddress, limit.Rule{Value: startupConnsPerAddress}),
		Total:     a.opts.Gateway.Limits.Connections,
		Spare:     a.opts.Gateway.SpareConnections,
		Exempt:    a.isTrustedProxy,
	}), mux)
	a.steps.add("close the HTTP socket", func(ctx context.Context) error {
		err := a.startup.stop(ctx)
		if closeErr := l.Close(); !errors.Is(closeErr, net.ErrClosed) { // by startHTTP's server
			err = errors.Join(err, closeErr)
		}
		return err
	})
	return nil
}

// handOver ends the early answers, and returns the listener for all others.
func (e *startupServer) handOver(ctx context.Context) (net.Listener, error) {
	_ = stopQuickly(e.stop)(ctx)
	return e.listener.Reopen()
}

// soon has an HTTP server end within a moment: what is not answered by then is cut off, and
// whoever asked asks again.
func stopQuickly(stop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, quickStopTimeout)
		defer cancel()
		_ = stop(ctx)
		return nil
	}
}

// refuseStatuses tells services of a cluster, which may come to any of its servers, that
// this one takes nothing yet. Alone a server is there in a moment, and clients try so long.
func (a *App) rejectStatuses() {
	if !a.engine.Clustered() {
		return
	}
	nc, err := a.engine.Connect(natsconf.ComponentBroadcaster)
	if err == nil {
		a.startup.rejectConn = nc
		err = broadcaster.RefuseAll(nc, a.engine.Node(), func() string { return "this server is " + a.readiness.NotServingReason() })
	}
	if err != nil {
		a.log.Warn("cannot reject statuses during startup; publishers get no reply until the server is ready", "error", err)
	}
}

// takeStatuses ends refuseStatuses, for the broadcaster to begin.
func (e *startupServer) stopRejecting() {
	if e.rejectConn != nil {
		e.rejectConn.Close()
	}
}
