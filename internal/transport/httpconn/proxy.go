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
func BehindProxy(l net.Listener, within time.Duration, trusts func(netip.Addr) bool) net.Listener {
	return &proxyproto.Listener{
		Listener:          l,
		ReadHeaderTimeout: within,
		ConnPolicy: func(o proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) {
			if trusts(addrPort(o.Upstream).Addr()) {
				return proxyproto.REQUIRE, nil
			}
			return proxyproto.SKIP, nil
		},
	}
}

// counted is a listener whose connections count.
type counted struct {
	net.Listener
	counter *Counter
	over    func(net.Conn) net.Conn
}

// Listener has the last answer on each connection arrive, and connections count for the
// address in their PROXY header, once that is read. over goes on top of each, if not nil.
func (c *Counter) Listener(l net.Listener, over func(net.Conn) net.Conn) net.Listener {
	return counted{l, c, over}
}

func (l counted) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if _, wrapped := conn.(*proxyproto.Conn); wrapped {
		return l.counter.Late(conn, l.over), nil
	}
	return l.counter.Lingering(conn, l.over), nil
}
