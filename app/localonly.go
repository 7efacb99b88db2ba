package app

import (
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

// localOnly rejects requests whose Host header does not name this machine. Without it, any
// web page could read a loopback-only endpoint by pointing its own host name at 127.0.0.1
// (DNS rebinding).
func localOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isLocalHost(r.Host) {
			httpapi.Fail(w, r, status.ErrOriginNotAllowed.Withf("this endpoint is local only: use localhost or 127.0.0.1 as the host name"))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// isLocalHost reports whether a Host header, with or without a port, is a loopback address or a
// localhost name (RFC 6761, section 6.3).
func isLocalHost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	} else {
		host = strings.TrimSuffix(strings.TrimPrefix(host, "["), "]")
	}
	if a, err := netip.ParseAddr(host); err == nil {
		return a.Unmap().IsLoopback()
	}
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	return host == "localhost" || strings.HasSuffix(host, ".localhost")
}
