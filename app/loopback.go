package app

import "net"

// IsLoopback reports whether addr is reachable only from this machine. An empty addr means
// DefaultHTTP.
func IsLoopback(addr string) bool {
	if addr == "" {
		addr = DefaultHTTP
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
