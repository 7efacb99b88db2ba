package httpconn

import (
	"net"
	"net/netip"
	"time"

	"github.com/pires/go-proxyproto"
)

// BehindProxy requires connections from trusted proxies to start with a PROXY header, version 1
// or 2, that gives the client's address. Section 5 of HAProxy's proxy-protocol.txt forbids
// guessing whether the header is present. From other peers, such a header is invalid HTTP and
// gets a 400. The header precedes TLS, so it is not encrypted, and must arrive within
// headerTimeout.
func BehindProxy(l net.Listener, headerTimeout time.Duration, isTrusted func(netip.Addr) bool) net.Listener {
	return &proxyproto.Listener{
		Listener:          l,
		ReadHeaderTimeout: headerTimeout,
		ConnPolicy: func(o proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
			if isTrusted(addrPort(o.Upstream).Addr()) {
				return proxyproto.REQUIRE, nil
			}
			return proxyproto.SKIP, nil
		},
	}
}

// countingListener wraps accepted connections for a Counter.
type countingListener struct {
	net.Listener
	counter *Counter
	wrap    func(net.Conn) net.Conn
}

// Listener wraps l so that connections linger before closing, and count toward the address in
// their PROXY header once it has been read. wrap, if not nil, is applied on top of each
// connection.
func (c *Counter) Listener(l net.Listener, wrap func(net.Conn) net.Conn) net.Listener {
	return countingListener{l, c, wrap}
}

func (l countingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if _, wrapped := conn.(*proxyproto.Conn); wrapped {
		return l.counter.Late(conn, l.wrap), nil
	}
	return l.counter.Lingering(conn, l.wrap), nil
}
