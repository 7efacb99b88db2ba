package gateway

import (
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/transport/readbuf"
	"github.com/statuswire/statuswire/internal/transport/websocket"
)

// ServeHTTP upgrades the request to a WebSocket and serves it. It returns at
// once; the socket goes on by itself. All refusals come before the connection is
// taken from the HTTP server, which answers and closes it.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	remote, cookie, ok := g.screenUpgrade(w, r)
	if !ok {
		return
	}
	hs, wrong := websocket.Check(r, g.opts.Compression)
	if wrong != nil {
		g.deps.Metrics.Refused(metrics.RefusalProtocol, false)
		refuseUpgrade(w, r, wrong)
		return
	}
	if t, ok := g.takeOver(w, r, remote); ok {
		s := g.sockets.Socket(t.conn, t.in, hs, remote, t.slot, cookie)
		s.Accept(hs)
		g.serve(t, &s.Browser)
	}
}

// screenUpgrade refuses a request while the gateway stops, or from an origin that is not
// allowed. cookie is the token in the cookie, if the page may use it.
func (g *Gateway) screenUpgrade(w http.ResponseWriter, r *http.Request) (remote netip.AddrPort, cookie string, ok bool) {
	if g.browsers.IsStopping() {
		g.deps.Metrics.Refused(metrics.RefusalStopping, false)
		refuseUpgrade(w, r, clienterr.UpgradeStopping())
		return remote, "", false
	}
	remote = g.clientAddress(r)
	page, ok := g.pageOf(r)
	if !ok {
		g.refuseOrigin(r, remote)
		refuseUpgrade(w, r, clienterr.UpgradeOrigin())
		return remote, "", false
	}
	if page.cookies {
		cookie = g.cookieToken(r)
	}
	return remote, cookie, true
}

// takenOver is an admitted connection that the HTTP server has handed over.
type takenOver struct {
	conn net.Conn
	in   *readbuf.Reader
	slot *slot
}

// takeOver applies the connection limits and takes the connection, or refuses the request.
func (g *Gateway) takeOver(w http.ResponseWriter, r *http.Request, remote netip.AddrPort) (takenOver, bool) {
	slot, v := g.admission.enter(time.Now(), remote, httpconn.From(r.Context()))
	if v.Refused() {
		refuseUpgrade(w, r, clienterr.UpgradeLimited(v))
		return takenOver{}, false
	}
	conn, in, wrong := websocket.TakeOver(w)
	if wrong != nil {
		slot.Leave()
		refuseUpgrade(w, r, wrong)
		return takenOver{}, false
	}
	return takenOver{conn, in, slot}, true
}

// serve starts the client's goroutine, or closes the connection if the gateway has stopped.
func (g *Gateway) serve(t takenOver, b *clientconn.Browser) {
	if !g.browsers.Serve(b) {
		t.slot.Leave()
		_ = t.conn.Close()
	}
}

// IsUpgrade is true for a request that wants a WebSocket, as far as it says so in
// Upgrade. What else it lacks it is told by ServeHTTP.
func IsUpgrade(r *http.Request) bool { return websocket.IsUpgrade(r) }

// refuseOrigin notes that a page of another origin was refused.
func (g *Gateway) refuseOrigin(r *http.Request, remote netip.AddrPort) {
	origin := r.Header.Get("Origin")
	attrs := []any{"origin", origin, "remote", remote}
	if hint := g.originHint(r); hint != "" {
		attrs = append(attrs, "hint", hint)
	}
	g.opts.Logger.Warn("request refused: origin not allowed", attrs...)
	g.deps.Metrics.Refused(metrics.RefusalOrigin, false)
	g.deps.Audit.Record(audit.Event{
		Kind: audit.KindDenied, Address: audit.AddressOf(remote), Origin: origin, Reason: clienterr.UpgradeOrigin().Text, Code: clienterr.UpgradeOrigin().Code,
	})
}

// refuseUpgrade rejects a request to a WebSocket route and closes its connection. A WebSocket
// client gets the reason as text, which released clients match. Any other client gets JSON.
func refuseUpgrade(w http.ResponseWriter, r *http.Request, why *clienterr.Upgrade) {
	h := w.Header()
	switch why.Code {
	case http.StatusMethodNotAllowed:
		h.Set("Allow", http.MethodGet)
	case http.StatusUpgradeRequired: // RFC 9110, section 15.5.22; RFC 6455, section 4.4
		h.Set("Connection", "Upgrade")
		h.Set("Upgrade", "websocket")
		h.Set("Sec-WebSocket-Version", websocket.Version)
	}
	if !websocket.IsUpgrade(r) {
		e := httpError(why)
		e.Err.Description = why.Tagged()
		httpapi.Fail(w, r, e)
		return
	}
	if why.RetryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(why.RetryAfter))
	}
	httpapi.CloseConnection(h)
	http.Error(w, why.Tagged(), why.Code)
}
