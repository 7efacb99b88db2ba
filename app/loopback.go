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
	if host == "localhost" {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
