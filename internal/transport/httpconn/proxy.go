package httpconn

import (
	"net"
	"net/netip"
	"time"

	"github.com/pires/go-proxyproto"
)

// BehindProxy has every connection from a trusted proxy begin with a PROXY header, version
// 1 or 2, which says where it comes from (haproxy's proxy-protocol.txt); "MUST not try to
// guess whether it is present", says its section 5. From anybody else such a header is no
// HTTP, and answered with 400. It comes before TLS, so what it says is seen by who stands
// between. A proxy may take so long for it as is given.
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

// counted is a listener whose connections count.
type countingListener struct {
	net.Listener
	counter *Counter
	wrap    func(net.Conn) net.Conn
}

// Listener has the last answer on each connection arrive, and connections count for the
// address in their PROXY header, once that is read. over goes on top of each, if not nil.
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
