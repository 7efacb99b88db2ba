package app

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/observability/metrics"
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
	a.certificate, err = a.watchCertificate(ctx, "http", a.opts.TLS.Files, certificate.Open)
	return err
}

type openCertificate func(certificate.Files, *slog.Logger) (*certificate.Store, error)

// watchCertificate loads a certificate and reloads it on change until Stop. It returns nil if
// files is empty. use names it in the metrics.
func (a *App) watchCertificate(ctx context.Context, use string, files certificate.Files, open openCertificate) (*certificate.Store, error) {
	if files == (certificate.Files{}) {
		return nil, nil
	}
	store, err := open(files, a.log)
	if err != nil {
		return nil, err
	}
	store.Start(ctx)
	a.certificatesByUse.Store(use, store)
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

// certificateExpiries lists every certificate that the server presents.
func (a *App) certificateExpiries() (expiries []metrics.CertificateExpiry) {
	all := slices.Concat(a.engine.CertificateExpiries(), a.externalDirectory.CertificateExpiries(), a.tracing.CertificateExpiries())
	for use, store := range a.certificatesByUse.Range {
		all = append(all, store.(*certificate.Store).Expiries(use.(string))...)
	}
	for _, expiry := range all {
		expiries = append(expiries, metrics.CertificateExpiry(expiry))
	}
	return expiries
}
