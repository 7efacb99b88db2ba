package gateway

import (
	"net/http"
	"net/netip"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/status"
)

// Held is the current usage of the connection limits.
type Held struct{ Addresses, Users, Handshakes int }

// Held counts the addresses and users that have a socket, and the pending handshakes.
func (g *Gateway) Held() Held {
	return Held{
		Addresses:  g.admission.addresses.Len(),
		Users:      g.admission.users.Len(),
		Handshakes: g.admission.handshakes.Usage(struct{}{}).Used,
	}
}

// OnHit registers f to be called for each connection limit hit. Call it before the first
// upgrade.
func (g *Gateway) OnHit(f func(limit.Result, netip.AddrPort, status.UserID)) {
	before := g.admission.onHit
	g.admission.onHit = func(v limit.Result, p *slot, u status.UserID) {
		before(v, p, u)
		f(v, p.from, u)
	}
}

// ClientAddress returns the client address that a gateway with the given trusted proxies
// derives from r.
func ClientAddress(r *http.Request, trusted ...netip.Prefix) netip.AddrPort {
	g := &Gateway{opts: Options{TrustedProxies: trusted}.withDefaults()}
	return g.clientAddress(r)
}
