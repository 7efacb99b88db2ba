package app

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/observability/loglimit"
	"github.com/statuswire/statuswire/internal/ops/adminhttp"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/openapi"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/transport/publishapi"
	"github.com/statuswire/statuswire/internal/transport/runsapi"
	"github.com/statuswire/statuswire/internal/transport/websocket"
	"github.com/statuswire/statuswire/web"
)

// Limits on HTTP requests, in addition to headerTimeout. A slower or larger request closes the
// connection. WebSockets use the gateway's limits instead.
const (
	baseHeaderBytes = 16 << 10         // excluding the token in a cookie or header
	bodyTimeout     = 5 * time.Second  // added to headerTimeout; bodies are about 4 KiB
	idleTimeout     = 60 * time.Second // but see Options.ProxyIdleTimeout
)

// headerTimeout returns the time allowed for reading a request's headers. It equals a
// WebSocket's CONNECT timeout.
func (a *App) headerTimeout() time.Duration {
	return cmp.Or(a.opts.Gateway.ConnectTimeout, gateway.DefaultOptions().ConnectTimeout)
}

// startHTTP serves all routes on the listener that startStartupServer opened, and to the embedding
// program. The gateway handles upgrades at / and /ws, and the paths below /v1/.
func (a *App) startHTTP(ctx context.Context) error {
	publish := a.publishAPI
	conversations, err := a.newConversationsAPI()
	if err != nil {
		return err
	}
	runs := a.newRunsAPI(a.gateway.API())
	a.gateway.Connections().ExemptRequests(func(r *http.Request) bool {
		return publish.Authenticated(r) || runs.Authenticated(r) || conversations.Authenticated(r)
	})
	routes := a.routes(publish, runs, conversations)
	stopMount, stopPipes := a.serveEmbedded(routes)
	stops := []func(context.Context) error{stopMount, stopPipes}
	a.steps.add("close the HTTP listener", func(ctx context.Context) error {
		publish.Stop()
		runs.Stop()
		return stopAll(ctx, stops)
	})
	if a.opts.HTTP == "" {
		return nil
	}
	listener, err := a.startup.handOver(ctx)
	if err != nil {
		return err
	}
	stops = append(stops, a.serveHTTP(listener, a.gateway.Connections(), a.withRedirects(a.withDemoTokens(routes))))
	return nil
}

// stopAll calls the functions concurrently, so that a slow request to one server does not keep the
// others open.
func stopAll(ctx context.Context, stops []func(context.Context) error) error {
	errs := make([]error, len(stops))
	var running sync.WaitGroup
	for i, stop := range stops {
		running.Go(func() { errs[i] = stop(ctx) })
	}
	running.Wait()
	return errors.Join(errs...)
}

// serveHTTP serves routes on l until stop is called, which closes l. It expects PROXY headers
// if Options.ProxyProtocol is set, and uses TLS if there is a certificate.
func (a *App) serveHTTP(l net.Listener, connections *httpconn.Counter, routes http.Handler) (stop func(context.Context) error) {
	if a.opts.ProxyProtocol {
		l = httpconn.BehindProxy(l, a.headerTimeout(), a.isTrustedProxy)
	}
	httpconn.SetProxyIdleTimeout(connections, a.opts.ProxyIdleTimeout, a.isTrustedProxy)
	headerBytes := baseHeaderBytes + cmp.Or(a.opts.Gateway.MaxControlLineBytes, gateway.DefaultOptions().MaxControlLineBytes)
	return httpconn.Serve(connections.Listener(l, tlsWrapper(a.certificate)), a.httpServer(a.withHSTS(routes), headerBytes), connections, func(err error) { a.log.Error("the HTTP listener failed", "error", err) })
}

// httpServer returns a server with the timeouts that all listeners share.
func (a *App) httpServer(handler http.Handler, maxHeaderBytes int) *http.Server {
	return &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: a.headerTimeout(),
		ReadTimeout:       a.headerTimeout() + bodyTimeout,
		WriteTimeout:      httpconn.WriteTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		IdleTimeout:       idleTimeout,
		ErrorLog:          loglimit.Lines(a.log, slog.LevelWarn),
	}
}

// isTrustedProxy reports whether from is a proxy that is trusted to supply client addresses.
func (a *App) isTrustedProxy(from netip.Addr) bool {
	return gateway.Trusts(a.opts.Gateway.TrustedProxies, from)
}

// probeHeader marks the request with which a built-in page asks whether a worker's link leads to this
// server instead of the application, and the reply if it does.
const probeHeader = "Statuswire-Probe"

func (a *App) routes(publish *publishapi.API, runs *runsapi.API, conversations *adminhttp.Public) http.Handler {
	api := &httpapi.Router{NotFound: a.gateway.API()}
	publish.Mount(api)
	runs.Mount(api)
	conversations.Mount(api, a.gateway.API())
	page := web.Handler()
	mux := a.healthRoutes()
	mux.Handle("/v1/openapi.json", httpapi.GetOnly(http.HandlerFunc(openapi.Serve)))
	mux.Handle("/v1/admin/", a.adminOnHTTP())
	mux.Handle("/v1/", api)
	mux.Handle("/ws", a.gateway)
	a.gateway.MountPhoenix(mux)
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" && (gateway.IsUpgrade(r) || websocket.IsStripped(r)) {
			a.gateway.ServeHTTP(w, r)
			return
		}
		page.ServeHTTP(w, r)
	})
	others := httpapi.RelativeRedirects(mux, "/v1/", "/v1/admin/")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodOptions && r.Header.Get(probeHeader) != "" {
			w.Header().Set(probeHeader, "statuswire")
			w.WriteHeader(http.StatusNoContent)
			return
		}
		// mux would redirect the removal of the member ".." to the deletion of its conversation.
		if r.Method == http.MethodDelete && strings.HasPrefix(r.URL.Path, "/v1/conversations/") {
			api.ServeHTTP(w, r)
			return
		}
		others.ServeHTTP(w, r)
	})
}

// healthRoutes returns a mux with the routes that are also served during startup.
func (a *App) healthRoutes() *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/healthz", httpapi.GetOnly(http.HandlerFunc(a.healthz)))
	mux.Handle("/readyz", httpapi.GetOnly(http.HandlerFunc(a.readyz)))
	mux.Handle("/metrics", httpapi.GetOnly(a.metricsOnHTTP()))
	return mux
}

func writeText(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	_, _ = w.Write([]byte(text + "\n"))
}
