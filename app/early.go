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
	earlyPerAddress = 16
	// moment is what soon waits.
	moment = time.Second
)

// early says that the server is about to start to whoever comes before it has: in a
// cluster that lasts until enough of the others are there.
type early struct {
	address    httpconn.Lent // of HTTP, which startHTTP goes on with
	stop       func(context.Context) error
	publishers *nats.Conn // on which statuses are refused; nil: on none
}

// startEarly opens the HTTP address. Health checks have their answer from now on.
func (a *App) startEarly(context.Context) error {
	l, err := httpconn.Listen(a.opts.HTTP)
	if err != nil {
		return err
	}
	a.httpAddr, a.early.address = l.Addr(), httpconn.Lent{TCPListener: l}
	mux := a.healthRoutes()
	mux.Handle("/", gateway.Starting())
	a.early.stop = a.serveHTTP(a.early.address, httpconn.New(httpconn.Options{
		Addresses: limit.NewCounters[netip.Prefix](limit.ConnectionsPerAddress, limit.Rule{Value: earlyPerAddress}),
		Together:  a.opts.Gateway.Limits.Connections,
		Spare:     a.opts.Gateway.SpareConnections,
		Exempt:    a.trusts,
	}), mux)
	a.steps.add("close the HTTP socket", func(ctx context.Context) error {
		err := a.early.stop(ctx)
		if closed := l.Close(); !errors.Is(closed, net.ErrClosed) { // by startHTTP's server
			err = errors.Join(err, closed)
		}
		return err
	})
	return nil
}

// handOver ends the early answers, and returns the listener for all others.
func (e *early) handOver(ctx context.Context) (net.Listener, error) {
	_ = soon(e.stop)(ctx)
	return e.address.Back()
}

// soon has an HTTP server end within a moment: what is not answered by then is cut off, and
// whoever asked asks again.
func soon(stop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, moment)
		defer cancel()
		_ = stop(ctx)
		return nil
	}
}

// refuseStatuses tells services of a cluster, which may come to any of its servers, that
// this one takes nothing yet. Alone a server is there in a moment, and clients try so long.
func (a *App) refuseStatuses() {
	if !a.engine.Clustered() {
		return
	}
	nc, err := a.engine.Connect(natsconf.ComponentBroadcaster)
	if err == nil {
		a.early.publishers = nc
		err = broadcaster.RefuseAll(nc, a.engine.Node(), func() string { return "this server is " + a.readiness.NotServingReason() })
	}
	if err != nil {
		a.log.Warn("cannot reject statuses during startup; publishers get no reply until the server is ready", "error", err)
	}
}

// takeStatuses ends refuseStatuses, for the broadcaster to begin.
func (e *early) takeStatuses() {
	if e.publishers != nil {
		e.publishers.Close()
	}
}
