package apiclient

import (
	"context"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
)

// Server is the address of the HTTP listener, with a credential.
type Server struct {
	URL   string // without a trailing slash
	Token string
	Roots *x509.CertPool // nil selects the system's
	// CASetting is how the user sets Roots. Default "--ca-file".
	CASetting string
	// Client, if set, sends the requests, and Roots is unused.
	Client *http.Client
	// RetryProxyPages retries a 404 or a web page that is not from Statuswire, once a request has
	// succeeded. Some proxies reply so while the server restarts.
	RetryProxyPages bool
	// FromDataDir means that a running server wrote URL into its data directory.
	FromDataDir bool
	// ProxyProtocol makes each connection begin with a PROXY header.
	ProxyProtocol bool
}

func (s Server) newHTTPClient() *http.Client {
	if s.Client != nil {
		client := *s.Client
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse } // it could turn a POST into a GET
		return &client
	}
	client := httpclient.NewClient(s.Roots, 3) // output, heartbeats and a long poll
	if !s.FromDataDir {
		return client
	}
	transport := client.Transport.(*http.Transport)
	transport.Proxy = nil
	// The certificate is for the public name, and the connection does not leave this machine.
	transport.TLSClientConfig.InsecureSkipVerify = s.Roots == nil && isThisMachine(s.URL)
	transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		return Dial(ctx, address, s.ProxyProtocol)
	}
	return client
}

// Dial connects to an HTTP listener, which may expect a PROXY header.
func Dial(ctx context.Context, address string, proxyProtocol bool) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil && proxyProtocol {
		_, _ = io.WriteString(conn, "PROXY UNKNOWN\r\n") // a failure also fails the request
	}
	return conn, err
}

func isThisMachine(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	own, _ := net.InterfaceAddrs() // without them, only loopback counts
	return httpclient.IsLocal(u) || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(net.ParseIP(u.Hostname()))
	})
}
