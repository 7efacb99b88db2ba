package app

import (
	"context"
	"fmt"
	"net"
	"net/http"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
)

// Special values of Options.Metrics.
const (
	MetricsOnHTTP = "http"
	MetricsNone   = "none"
)

// maxMetricsConns limits the connections to the metrics listener, which use descriptors
// reserved for the server.
const maxMetricsConns = 16

// startMetrics opens the /metrics listener. It is separate because metrics are meant for
// operators and cost more to serve than a page.
func (a *App) startMetrics(context.Context) error {
	if a.opts.Metrics == MetricsOnHTTP || a.opts.Metrics == MetricsNone {
		return nil
	}
	listener, err := a.listenPrivate("metrics", a.opts.Metrics, DefaultMetrics, func(addr string, err error) {
		a.log.Warn("default metrics address is unavailable; using a free port (set metrics to choose one)", "metrics", addr, "error", err)
	})
	if err != nil {
		return err
	}
	a.metricsAddr = listener.Addr()
	handler := a.metrics.Handler()
	if IsLoopback(listener.Addr().String()) {
		handler = localOnly(handler)
	}
	mux := http.NewServeMux()
	mux.Handle("/metrics", httpapi.GetOnly(handler))
	mux.Handle("/", httpapi.NotFound("not found: this address serves only /metrics"))
	connections := httpconn.New(httpconn.Options{Total: limit.Rule{Value: maxMetricsConns}, Spare: 1})
	stop := httpconn.Serve(listener, a.httpServer(httpapi.RelativeRedirects(mux), baseHeaderBytes), connections, func(err error) { a.log.Error("the metrics listener failed", "error", err) })
	a.steps.add("close the metrics listener", stopQuickly(stop))
	return nil
}

// startComponentMetrics adds the components' statistics to the scrapes, until they stop.
func (a *App) startComponentMetrics(context.Context) error {
	a.componentsUp.Store(true)
	a.steps.add("stop reading the components' metrics", func(context.Context) error {
		a.componentsUp.Store(false)
		return nil
	})
	return nil
}

// listenOnDefault binds a setting's default address. Tests replace it.
var listenOnDefault = net.Listen

// listenPrivate listens on the address of a setting. If that is the default address and it is
// in use, it picks a free port and calls onFallback. Any other address must be available.
func (a *App) listenPrivate(setting, addr, defaultAddr string, onFallback func(addr string, cause error)) (net.Listener, error) {
	if addr != defaultAddr {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			err = fmt.Errorf("setting %s: %w", setting, err)
		}
		return l, err
	}
	const free = "127.0.0.1:0"
	if _, port, err := net.SplitHostPort(a.opts.HTTP); err == nil && port == "0" {
		return net.Listen("tcp", free)
	}
	l, err := listenOnDefault("tcp", addr)
	if err == nil {
		return l, nil
	}
	if l, freeErr := net.Listen("tcp", free); freeErr == nil {
		onFallback(l.Addr().String(), err)
		return l, nil
	}
	return nil, err
}

// metricsOnHTTP returns the handler for /metrics on the main HTTP listener.
func (a *App) metricsOnHTTP() http.Handler {
	if a.opts.Metrics == MetricsOnHTTP {
		return a.metrics.Handler()
	}
	return httpapi.NotFound("metrics are not served at this address: see the metrics setting")
}
