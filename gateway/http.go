package gateway

import (
	"net/http"
	"net/netip"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/status"
)

// API serves those who speak HTTP alone, as curl and EventSource do:
//
//	GET /v1/conversations/{conversation}           who is there, and how things stand
//	GET /v1/conversations/{conversation}/events    server-sent events
//	GET /v1/conversations/{conversation}/history   JSON lines
//	GET /v1/latest                                 the last status of each of the user's conversations
//	GET, POST /v1/conversations/{conversation}/runs…  read, cancel and answer runs
//	POST /v1/directory/changed                     from a team's back end, if Deps.Hear
//
// Each answer of a GET is a connection like a WebSocket: it passes the same admission, has
// the same grant and the same limits, and ends with them. A refusal before the
// answer has begun is an HTTP status with the error as JSON, a later one is the
// last that is sent.
func (g *Gateway) API() http.Handler {
	mux := http.NewServeMux()
	for path, parse := range map[string]parseQuery{
		"/v1/conversations/{conversation}":         sse.Join,
		"/v1/conversations/{conversation}/events":  sse.Events,
		"/v1/conversations/{conversation}/history": sse.History,
		"/v1/latest": sse.Latest,
	} {
		mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) { g.answer(w, r, parse) })
	}
	g.mountRuns(mux)
	if g.deps.Hear != nil {
		mux.HandleFunc("POST /v1/directory/changed", g.changed)
	}
	return mux
}

// parseQuery reads the query of a request and makes what answers it, or says what
// is wrong with it.
type parseQuery func(r *http.Request) (sse.Body, error)

// answer serves a request. It returns at once; the stream goes on by itself.
func (g *Gateway) answer(w http.ResponseWriter, r *http.Request, parse parseQuery) {
	if page, ok := g.admitPage(w, r, http.MethodGet); ok {
		g.stream(w, r, page, parse)
	}
}

// admitPage checks the origin and the method. If it returns false, it has answered the request.
func (g *Gateway) admitPage(w http.ResponseWriter, r *http.Request, method string) (page, bool) {
	page, ok := g.pageOf(r)
	if !ok {
		g.refuseOrigin(r, g.clientAddress(r))
		if r.Method == http.MethodGet {
			w.Header().Set("Access-Control-Allow-Origin", "*") // the page may learn why, and nothing else is said
		}
		sse.Refuse(w, http.StatusForbidden, 0, status.ErrOriginNotAllowed.Withf("%s", clienterr.UpgradeOrigin().Text))
		return page, false
	}
	page.allow(w.Header())
	switch r.Method {
	case method:
		return page, true
	case http.MethodOptions:
		preflight(w, method)
	default:
		w.Header().Set("Allow", method+", OPTIONS")
		sse.Refuse(w, http.StatusMethodNotAllowed, 0, status.ErrBadRequest.Withf("method %s is not allowed: use %s", status.Quote(r.Method), method))
	}
	return page, false
}

// stream admits the request as a connection, and starts its stream.
func (g *Gateway) stream(w http.ResponseWriter, r *http.Request, page page, parse parseQuery) {
	remote := g.clientAddress(r)
	if g.browsers.IsStopping() {
		g.deps.Metrics.Refused(metrics.RefusalStopping, false)
		sse.Refuse(w, clienterr.UpgradeStopping().Code, clienterr.UpgradeStopping().RetryAfter, status.ErrUnavailable.Withf("%s", clienterr.UpgradeStopping().Text))
		return
	}
	slot, v := g.admission.enter(time.Now(), remote, httpconn.From(r.Context()))
	if v.Refused() {
		why := clienterr.UpgradeLimited(v)
		wire := status.ErrUnavailable
		if why.Code == http.StatusTooManyRequests {
			wire = status.ErrLimited
		}
		sse.Refuse(w, why.Code, why.RetryAfter, wire.Withf("%s", why.Text))
		return
	}
	slot.stream = true
	s, refused := g.newStream(w, r, remote, slot, page, parse)
	if refused != nil {
		slot.Leave()
		sse.Refuse(w, refused.code, 0, refused.wire)
		return
	}
	if !g.browsers.Serve(&s.Browser) {
		slot.Leave()
		_ = s.Conn().Close()
	}
}

// refusedRequest is why a request gets no stream. The HTTP status may say more
// than the class of the error.
type refusedRequest struct {
	code int
	wire *status.Error
}

func badRequest(err error) *refusedRequest {
	return &refusedRequest{http.StatusBadRequest, status.ErrBadRequest.Withf("%v", err)}
}

// newStream reads the request and takes its connection over.
func (g *Gateway) newStream(w http.ResponseWriter, r *http.Request, remote netip.AddrPort, slot *slot, page page, parse parseQuery) (*sse.Stream, *refusedRequest) {
	conversation, err := status.ParseConversationID(r.PathValue("conversation"))
	if err != nil && strings.Contains(r.Pattern, "{conversation}") {
		return nil, badRequest(err)
	}
	body, err := parse(r)
	if err != nil {
		return nil, badRequest(err)
	}
	token, err := g.requestToken(r, page)
	if err != nil {
		return nil, badRequest(err)
	}
	hijacker, ok := w.(http.Hijacker)
	if !ok {
		return nil, &refusedRequest{http.StatusHTTPVersionNotSupported,
			status.ErrBadRequest.Withf("%s is not supported: configure the proxy to use HTTP/1.1", r.Proto)}
	}
	conn, _, err := hijacker.Hijack()
	if err != nil {
		return nil, &refusedRequest{http.StatusServiceUnavailable, status.ErrUnavailable.Withf("%s", clienterr.ReasonUnavailable)}
	}
	conn = httpconn.Unwrapped(conn)
	_ = conn.SetDeadline(time.Time{})
	return g.streams.Stream(conn, remote, slot, conversation, token, w.Header().Clone(), body), nil
}
