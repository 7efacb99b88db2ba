package app

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/statuswire/statuswire/internal/platform/certificate"
	"github.com/statuswire/statuswire/internal/transport/tlsconn"
)

// TLS is that of the HTTP listener; the zero value has none.
type TLS struct {
	certificate.Files

	// HSTS is for how long browsers shall ask for this host by HTTPS alone (RFC
	// 6797). Default: nothing is said.
	HSTS time.Duration
}

// Enabled is true when there is a certificate.
func (t TLS) Enabled() bool { return t.Files != (certificate.Files{}) }

// startCertificate reads the certificate, and follows its files.
func (a *App) startCertificate(ctx context.Context) (err error) {
	a.certificate, err = a.watchCertificate(ctx, a.opts.TLS.Files)
	return err
}

// followCertificate reads a certificate and reloads it until Stop. It returns nil without files.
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

// secure makes the server's side of TLS of a connection; nil without a certificate.
// HTTP/1.1 is all that is offered: a browser that has agreed on HTTP/2 opens no
// WebSocket that is taken over. http.Server bounds the handshake as it does the head of
// a request, and answers who speaks plain HTTP.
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

// strictTransport has browsers stay with HTTPS.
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

// certificateEnd is when the certificate in force ends; zero without one.
func (a *App) certificateExpiry() time.Time {
	if a.certificate == nil {
		return time.Time{}
	}
	return a.certificate.Pair().Leaf.NotAfter
}
