package app

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/url"
	"path"
	"strings"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/platform/datalock"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
)

// maxIdlePipes is how many unused connections the Publisher keeps.
const maxIdlePipes = 256

// embedded connects the server to the program in which it runs.
type embedded struct {
	mount     atomic.Pointer[httpconn.Mount] // nil until the server has started
	token     string
	pipes     *httpconn.PipeListener
	publisher *broadcaster.Publisher
}

// Handler returns the routes of the HTTP listener, for your own http.Server: WebSockets, event
// streams, the HTTP API, the script and the page. Remove the path at which you mount it:
//
//	mux.Handle("/status/", http.StripPrefix("/status", server.Handler()))
//
// The limits apply to each request's RemoteAddr, or to the client that one of
// Gateway.TrustedProxies names. Before Start has returned and after Stop, clients are told to try
// again. A middleware that wraps the ResponseWriter must give it an Unwrap method; see
// http.ResponseController.
func (a *App) Handler() http.Handler {
	starting := a.startupRoutes()
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r, ok := withRootedPath(w, r)
		if !ok {
			return
		}
		if mount := a.embedded.mount.Load(); mount != nil {
			mount.ServeHTTP(w, r)
			return
		}
		starting.ServeHTTP(w, r)
	})
}

// withRootedPath restores the slash that is missing if the prefix was the whole path, or ended with
// one. It redirects from /status to /status/ instead, because the page's links are relative.
func withRootedPath(w http.ResponseWriter, r *http.Request) (*http.Request, bool) {
	if strings.HasPrefix(r.URL.Path, "/") {
		return r, true
	}
	requested, _, _ := strings.Cut(r.RequestURI, "?")
	if r.URL.Path == "" && !strings.HasSuffix(requested, "/") && !gateway.IsUpgrade(r) {
		httpapi.Redirect(w, r, path.Base(requested)+"/", http.StatusTemporaryRedirect)
		return nil, false
	}
	rooted := r.WithContext(r.Context())
	rooted.URL = &url.URL{Path: "/" + r.URL.Path, RawQuery: r.URL.RawQuery}
	if r.URL.RawPath != "" {
		rooted.URL.RawPath = "/" + r.URL.RawPath
	}
	return rooted, true
}

// Publisher returns the client of this server, which needs no port and no key. It acts as the key
// "service", and may also manage conversations and act for users. Its calls wait for Start, and fail
// after Stop.
func (a *App) Publisher() *broadcaster.Publisher { return a.embedded.publisher }

// initEmbedded creates the Publisher. It uses the HTTP API through pipes, so that it follows the
// same rules as any other.
func (a *App) initEmbedded() (err error) {
	e := &a.embedded
	if e.token, err = keys.EmbeddedToken(a.keys); err != nil {
		return err
	}
	e.pipes = httpconn.NewPipeListener()
	opts := a.opts.Publisher
	opts.HTTPClient = &http.Client{Transport: &http.Transport{
		MaxIdleConnsPerHost: maxIdlePipes,
		IdleConnTimeout:     idleTimeout - 10*time.Second,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			conn, err := e.pipes.Dial(ctx)
			if errors.Is(err, net.ErrClosed) {
				return nil, apiclient.ErrStopped
			}
			return conn, err
		},
	}}
	e.publisher, err = broadcaster.ConnectWith("http://localhost", e.token, opts)
	return err
}

// lockDataDir keeps a second copy of the program from damaging the store.
func (a *App) lockDataDir(context.Context) error {
	unlock, err := datalock.Lock(a.opts.DataDir)
	if err != nil {
		return err
	}
	a.steps.add("unlock the data directory", func(context.Context) error {
		unlock()
		return nil
	})
	return nil
}

// serveEmbedded serves routes to Handler and Publisher. The Publisher has no share in the
// connection limits, so that clients cannot lock it out.
func (a *App) serveEmbedded(routes http.Handler) (stopMount, stopPipes func(context.Context) error) {
	mount := httpconn.NewMount(a.gateway.Connections(), routes, a.log)
	a.embedded.mount.Store(mount)
	return mount.Stop, httpconn.Serve(a.embedded.pipes, a.httpServer(routes, baseHeaderBytes), httpconn.New(httpconn.Options{}), func(err error) {
		a.log.Error("the listener of the embedded publisher failed", "error", err)
	})
}
