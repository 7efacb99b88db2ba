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

	"github.com/statuswire/statuswire/internal/platform/keys"
)

// NewClient returns a client that trusts the roots; nil are those that the system does.
// Up to keep connections stay open for the next request. A redirect is an answer like any
// other.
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

// Cause is what an error of a client says without the address that it was for.
func Cause(err error) error {
	var outer *url.Error
	if errors.As(err, &outer) {
		return outer.Err
	}
	return err
}

// ReadCA reads certificates in PEM that sign those of servers. Without a path it is nil,
// which stands for those that the system trusts.
func ReadCA(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	text, err := keys.ReadTrustedFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read: %w", path, keys.PathCause(err))
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s contains no PEM certificate", path)
	}
	return pool, nil
}

// IsLocal is true for an address at this machine: nobody is on the way there.
func IsLocal(u *url.URL) bool {
	if u.Hostname() == "localhost" {
		return true
	}
	a, err := netip.ParseAddr(u.Hostname())
	return err == nil && a.Unmap().IsLoopback()
}

// Host is the address's host, with its port if it names one, by which the log calls a
// server: what else is in an address may be private.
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
