// Package httpclient is the HTTP client for configured servers: token issuers and the directory
// backend. It follows no redirects, which would let an attacker choose who responds. Its errors
// omit the URL, which may contain secrets.
package httpclient

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/statuswire/statuswire/internal/platform/safefile"
)

// NewClient returns a client that trusts roots, or the system roots if nil. It keeps up to
// maxIdle idle connections and does not follow redirects.
func NewClient(roots *x509.CertPool, maxIdle int) *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			TLSClientConfig:        &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
			DisableKeepAlives:      maxIdle == 0,
			MaxIdleConnsPerHost:    maxIdle,
			IdleConnTimeout:        90 * time.Second,
			DisableCompression:     true,
			MaxResponseHeaderBytes: 64 << 10,
		},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// Cause strips the URL from an HTTP client error.
func Cause(err error) error {
	if outer, ok := errors.AsType[*url.Error](err); ok {
		return outer.Err
	}
	return err
}

// ReadCA reads PEM CA certificates. For an empty path it returns nil, which selects the system
// roots.
func ReadCA(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	text, err := safefile.ReadTrustedFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", path, safefile.PathCause(err))
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s contains no PEM certificate", path)
	}
	return pool, nil
}

// IsLocal reports whether u points to localhost or a loopback address.
func IsLocal(u *url.URL) bool {
	if u.Hostname() == "localhost" {
		return true
	}
	a, err := netip.ParseAddr(u.Hostname())
	return err == nil && a.Unmap().IsLoopback()
}

// Host returns the host and any port of a URL, for use in logs. The rest of a URL may contain
// secrets.
func Host(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}
	if u.Port() == "" {
		return u.Hostname()
	}
	return net.JoinHostPort(u.Hostname(), u.Port())
}
