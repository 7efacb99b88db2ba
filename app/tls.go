package app

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/internal/transport/tlsconn"
)

// TLS configures HTTPS on the HTTP listener. The zero value disables it.
type TLS struct {
	certificate.Files

	// HSTS is the max-age of the Strict-Transport-Security header (RFC 6797). Default: the
	// header is not sent.
	HSTS time.Duration
}

// Enabled reports whether a certificate is configured.
func (t TLS) Enabled() bool { return t.Files != (certificate.Files{}) }

// startCertificate loads the HTTP certificate and watches its files.
func (a *App) startCertificate(ctx context.Context) (err error) {
	a.certificate, err = a.watchCertificate(ctx, a.opts.TLS.Files)
	return err
}

// watchCertificate loads a certificate and reloads it on change until Stop. It returns nil if
// files is empty.
func (a *App) watchCertificate(ctx context.Context, files certificate.Files) (*certificate.Store, error) {
	if files == (certificate.Files{}) {
		return nil, nil
	}
	store, err := certificate.Open(files, a.log)
	if err != nil {
		return nil, err
	}
	store.Start(ctx)
	a.steps.add("stop reading the certificate", func(context.Context) error {
		store.Stop()
		return nil
	})
	return store, nil
}

// A send queue asks its connection for this interface.
var _ sendqueue.Cipher = (*tlsconn.Conn)(nil)

// tlsWrapper returns a function that wraps a connection in server-side TLS, or nil if store is
// nil. Only HTTP/1.1 is offered, because a WebSocket cannot be hijacked from an HTTP/2
// connection. http.Server applies its header timeout to the handshake, and responds to clients
// that send plain HTTP.
func tlsWrapper(store *certificate.Store) func(net.Conn) net.Conn {
	if store == nil {
		return nil
	}
	config := &tls.Config{
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
		GetCertificate: store.Get,
	}
	return func(conn net.Conn) net.Conn { return tlsconn.Server(conn, config) }
}

// withHSTS adds the Strict-Transport-Security header if HSTS is configured.
func (a *App) withHSTS(next http.Handler) http.Handler {
	if !a.opts.TLS.Enabled() || a.opts.TLS.HSTS == 0 {
		return next
	}
	policy := fmt.Sprintf("max-age=%d", int64(a.opts.TLS.HSTS.Seconds()))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Strict-Transport-Security", policy)
		next.ServeHTTP(w, r)
	})
}

// certificateExpiry returns when the current certificate expires, or the zero time if there is
// none.
func (a *App) certificateExpiry() time.Time {
	if a.certificate == nil {
		return time.Time{}
	}
	return a.certificate.Pair().Leaf.NotAfter
}
