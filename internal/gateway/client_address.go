package gateway

import (
	"net/http"
	"net/netip"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
)

// maxForwarded is the number of X-Forwarded-For entries examined, starting from the right.
const maxForwarded = 32

// clientAddress returns the client address used for the session, the callout, server reports,
// the audit log and limits. It is the connection's peer, unless the peer is in
// Options.TrustedProxies. Then it is the rightmost X-Forwarded-For entry that is not a trusted
// proxy; entries further left can be forged. A malformed entry stops the search at the last
// trusted proxy.
func (g *Gateway) clientAddress(r *http.Request) netip.AddrPort {
	peer, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.AddrPort{}
	}
	peer = netip.AddrPortFrom(peer.Addr().Unmap(), peer.Port())
	client := peer
	hops := httpapi.HeaderList(r.Header, "X-Forwarded-For")
	if len(hops) > 0 && !g.isTrustedProxy(peer.Addr()) {
		g.warnUntrustedProxy(peer.Addr())
	}
	for i := len(hops) - 1; i >= max(0, len(hops)-maxForwarded) && g.isTrustedProxy(client.Addr()); i-- {
		hop, ok := parseForwarded(hops[i])
		if !ok {
			break
		}
		client = hop
	}
	return client
}

// warnUntrustedProxy warns once about an untrusted proxy, whose clients all count as one
// address.
func (g *Gateway) warnUntrustedProxy(peer netip.Addr) {
	g.forwardedOnce.Do(func() {
		g.opts.Logger.Warn("ignoring X-Forwarded-For from a sender that is not in trusted_proxies; all clients behind it count as one address", "sender", peer)
	})
}

func (g *Gateway) isTrustedProxy(a netip.Addr) bool { return Trusts(g.opts.TrustedProxies, a) }

// Trusts reports whether a is in one of the prefixes. IPv4-mapped IPv6 addresses are treated as
// IPv4, and zones are ignored.
func Trusts(proxies []netip.Prefix, a netip.Addr) bool {
	a = a.Unmap().WithZone("")
	for _, p := range proxies {
		if p.Contains(a) {
			return true
		}
	}
	return false
}

// parseForwarded parses an address with an optional port and optional IPv6 brackets. A missing
// port is returned as 0.
func parseForwarded(s string) (netip.AddrPort, bool) {
	ap, err := netip.ParseAddrPort(s)
	if err != nil {
		inner, opened := strings.CutPrefix(s, "[")
		inner, closed := strings.CutSuffix(inner, "]")
		a, err := netip.ParseAddr(inner)
		isBracketedIPv4 := opened && a.Is4()
		if err != nil || opened != closed || isBracketedIPv4 {
			return netip.AddrPort{}, false
		}
		ap = netip.AddrPortFrom(a, 0)
	}
	return netip.AddrPortFrom(ap.Addr().Unmap().WithZone(""), ap.Port()), true
}
