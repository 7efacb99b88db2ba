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
	"github.com/statuswire/statuswire/internal/transport/websocket"
)

// ServeHTTP upgrades the request to a WebSocket. It returns immediately, and the socket is
// served in its own goroutine. All rejections happen before the connection is hijacked, so the
// HTTP server sends them and closes the connection.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	remote, cookie, ok := g.precheckUpgrade(w, r)
	if !ok {
		return
	}
	hs, rejection := websocket.Check(r, g.opts.Compression)
	if rejection != nil {
		g.refuseHandshake(w, r, remote, rejection)
		return
	}
	if t, ok := g.hijack(w, r, remote); ok {
		s := g.sockets.NewSocket(t.conn, t.in, hs, remote, t.slot, cookie)
		s.ApplyQuery(r.URL.RawQuery)
		s.Accept(hs)
		g.serveSession(t, &s.Session)
	}
}

// precheckUpgrade rejects the request if the gateway is stopping or the origin is not allowed.
// cookie is the token from the cookie, if the page may use it.
func (g *Gateway) precheckUpgrade(w http.ResponseWriter, r *http.Request) (remote netip.AddrPort, cookie string, ok bool) {
	if g.hub.IsStopping() {
		g.deps.Metrics.Refused(metrics.RefusalStopping, false)
		refuseUpgrade(w, r, clienterr.UpgradeStopping())
		return remote, "", false
	}
	remote = g.clientAddress(r)
	if websocket.IsStripped(r) { // such a proxy often replaces Host too, and the origin would get the blame
		return remote, "", true
	}
	page, ok := g.resolveOrigin(r)
	if !ok {
		g.recordOriginRejection(r, remote)
		refuseUpgrade(w, r, clienterr.UpgradeOrigin())
		return remote, "", false
	}
	if page.allowCookies {
		cookie = g.cookieToken(r)
	}
	return remote, cookie, true
}

// refuseHandshake rejects an invalid handshake. It logs one that a proxy has stripped, because
// browsers show their page neither the status nor the text.
func (g *Gateway) refuseHandshake(w http.ResponseWriter, r *http.Request, remote netip.AddrPort, rejection *clienterr.UpgradeError) {
	if websocket.IsStripped(r) {
		g.opts.Logger.Warn("WebSocket handshake refused: a proxy has stripped it", "remote", remote, "protocol", r.Proto,
			"upgrade", r.Header.Get("Upgrade"), "connection", r.Header.Get("Connection"), "hint", clienterr.ProxyAdvice)
	}
	g.deps.Metrics.Refused(metrics.RefusalProtocol, false)
	refuseUpgrade(w, r, rejection)
}

// hijackedConn is an admitted connection that was hijacked from the HTTP server.
type hijackedConn struct {
	conn net.Conn
	in   *websocket.ReadBuffer
	slot *slot
}

// hijack applies the connection limits and hijacks the connection, or rejects the request.
func (g *Gateway) hijack(w http.ResponseWriter, r *http.Request, remote netip.AddrPort) (hijackedConn, bool) {
	slot, v := g.admission.admit(time.Now(), remote, httpconn.FromContext(r.Context()))
	if v.Refused() {
		refuseUpgrade(w, r, clienterr.UpgradeLimited(v))
		return hijackedConn{}, false
	}
	conn, in, rejection := websocket.Hijack(w)
	if rejection != nil {
		slot.Release()
		refuseUpgrade(w, r, rejection)
		return hijackedConn{}, false
	}
	return hijackedConn{conn, in, slot}, true
}

// serveSession starts the session's goroutine, or closes the connection if the gateway has
// stopped.
func (g *Gateway) serveSession(t hijackedConn, b *clientconn.Session) {
	if !g.hub.Serve(b) {
		t.slot.Release()
		_ = t.conn.Close()
	}
}

// IsUpgrade reports whether the request's Upgrade header asks for a WebSocket. ServeHTTP
// validates the rest of the handshake.
func IsUpgrade(r *http.Request) bool { return websocket.IsUpgrade(r) }

// recordOriginRejection logs, counts and audits a request rejected for its origin.
func (g *Gateway) recordOriginRejection(r *http.Request, remote netip.AddrPort) {
	origin := r.Header.Get("Origin")
	attrs := []any{"origin", origin, "remote", remote, "host", r.Host}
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
// client gets the reason as text. Any other client gets JSON.
func refuseUpgrade(w http.ResponseWriter, r *http.Request, reason *clienterr.UpgradeError) {
	h := w.Header()
	switch reason.Code {
	case http.StatusMethodNotAllowed:
		h.Set("Allow", http.MethodGet)
	case http.StatusUpgradeRequired: // RFC 9110, section 15.5.22; RFC 6455, section 4.4
		h.Set("Connection", "Upgrade")
		h.Set("Upgrade", "websocket")
		h.Set("Sec-WebSocket-Version", websocket.Version)
	}
	if !websocket.IsUpgrade(r) {
		e := httpError(reason)
		e.Err.Description = reason.Tagged()
		httpapi.Fail(w, r, e)
		return
	}
	if reason.RetryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(reason.RetryAfter))
	}
	httpapi.CloseConnection(h)
	http.Error(w, reason.Tagged(), reason.Code)
}
