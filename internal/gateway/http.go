package gateway

import (
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/internal/transport/userapi"
	"github.com/statuswire/statuswire/status"
)

var errNoOrigin = status.ErrOriginNotAllowed.Withf("a POST with the cookie needs an Origin header: send one, or send the token in the Authorization header")

// API serves clients that use plain HTTP, such as curl and EventSource:
//
//	GET /v1/conversations/{conversation}           categories, presence and last statuses
//	GET /v1/conversations/{conversation}/events    server-sent events
//	GET /v1/conversations/{conversation}/history   JSON lines
//	GET /v1/latest                                 the last status of each of the user's conversations
//	GET, POST /v1/conversations/{conversation}/runs…  read, cancel and answer runs
//	POST /v1/directory/changed                     from an external directory, if Deps.Hear is set
//
// A user's request is a session, like a WebSocket: it has the same admission, grant and limits.
// An error before the response begins is an HTTP status with a JSON body. A later one is the last
// item of the response.
func (g *Gateway) API() http.Handler {
	router := &httpapi.Router{}
	forUsers := func(pattern string, h httpapi.Handler) {
		method, path, _ := strings.Cut(pattern, " ")
		router.Handle(pattern, h)
		router.Handle(http.MethodOptions+" "+path, servePreflight(method))
	}
	forUsers("GET /v1/conversations/{conversation}", g.plainRequest(userapi.State))
	forUsers("GET /v1/conversations/{conversation}/history", g.plainRequest(userapi.History))
	forUsers("GET /v1/conversations/{conversation}/events", g.eventStream(sse.Events))
	forUsers("GET /v1/latest", g.eventStream(sse.Latest))
	for _, op := range runop.All {
		if op.Allows("user") {
			forUsers(op.Method+" "+op.Path, g.plainRequest(userapi.Run(op)))
		}
	}
	// The origin is checked before the route, so that a page can read a 404 or 405. Clients also
	// rely on this order to find out whether their origin is the cause of a failure.
	users := httpapi.Handler(func(r *httpapi.Request) error {
		err := g.checkOrigin(r)
		if err == nil {
			g.announceTokenAccess(r.Writer.Header())
			router.ServeHTTP(r.Writer, r.Request)
		}
		return err
	})
	if g.deps.Hear == nil {
		return users
	}
	backEnds := &httpapi.Router{NotFound: users}
	backEnds.Handle("POST /v1/directory/changed", g.serveDirectoryChange)
	return backEnds
}

// plainRequest returns the handler for a request with a finite reply.
func (g *Gateway) plainRequest(op userapi.Operation) httpapi.Handler {
	endpoint := userapi.Endpoint{Hub: g.hub, Logger: g.opts.Logger}
	return func(r *httpapi.Request) error {
		client, err := g.admitRequest(r)
		if err != nil {
			return err
		}
		return endpoint.Serve(r, client.remote, client.slot, client.token, op)
	}
}

// eventStream returns the handler for a stream of server-sent events. The handler takes over the
// connection and returns at once, which frees its goroutine and buffers while the stream is open.
func (g *Gateway) eventStream(parse func(*httpapi.Request) (sse.Source, error)) httpapi.Handler {
	return func(r *httpapi.Request) error {
		client, err := g.admitRequest(r)
		if err != nil {
			return err
		}
		source, err := parse(r)
		if err == nil {
			err = g.streams.Serve(r, client.remote, client.slot, client.token, source)
		}
		if err != nil {
			client.slot.Release()
		}
		return err
	}
}

// admittedClient is the sender of a request that has passed the connection limits.
// Its token is not verified yet, and may be empty.
type admittedClient struct {
	remote netip.AddrPort
	slot   *slot
	token  string
}

func (g *Gateway) admitRequest(r *httpapi.Request) (admittedClient, error) {
	page, _ := g.resolveOrigin(r.Request) // checkOrigin has accepted it
	remote := g.clientAddress(r.Request)
	token, inHeader, badHeader := httpapi.BearerToken(r.Request)
	if !inHeader && page.allowCookies {
		token = g.cookieToken(r.Request)
		// A write that relies on the cookie must show which page sent it, or it could be forged.
		if token != "" && r.Method != http.MethodGet && page.origin == "" && r.Header.Get("Sec-Fetch-Site") != "same-origin" {
			g.recordOriginRejection(r.Request, remote)
			return admittedClient{}, errNoOrigin
		}
	}
	if g.hub.IsStopping() {
		g.deps.Metrics.Refused(metrics.RefusalStopping, false)
		return admittedClient{}, httpError(clienterr.UpgradeStopping())
	}
	slot, result := g.admission.admit(time.Now(), remote, httpconn.FromContext(r.Context()))
	if result.Refused() {
		return admittedClient{}, httpError(clienterr.UpgradeLimited(result))
	}
	if badHeader != nil {
		slot.Release()
		return admittedClient{}, status.ErrBadRequest.Withf("%v", badHeader)
	}
	slot.rejectsWithHTTP = true
	return admittedClient{remote, slot, token}, nil
}

// httpError returns the reason for refusing a connection as an API error.
func httpError(reason *clienterr.UpgradeError) *httpapi.Error {
	e := status.ErrBadRequest
	switch reason.Code {
	case http.StatusForbidden:
		e = status.ErrOriginNotAllowed
	case http.StatusTooManyRequests:
		e = status.ErrLimited
	case http.StatusServiceUnavailable:
		e = status.ErrUnavailable
	}
	return &httpapi.Error{Err: httpapi.WithCode(reason.Code, e.Withf("%s", reason.Text)), RetryAfter: reason.RetryAfter}
}

// cookieToken reads the token from the cookie, if one is configured.
func (g *Gateway) cookieToken(r *http.Request) string {
	if g.opts.TokenCookie == "" {
		return ""
	}
	c, err := r.Cookie(g.opts.TokenCookie)
	if err != nil {
		return ""
	}
	return c.Value
}
