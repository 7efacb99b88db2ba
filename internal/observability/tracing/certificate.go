package tracing

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"

	"github.com/statuswire/statuswire/internal/platform/certificate"
)

// clientTLS returns a configuration that follows renewals of the client certificate, which the SDK
// would read only once. Both results are nil without such a certificate.
func (s *Settings) clientTLS(log *slog.Logger) (*tls.Config, *certificate.Store, error) {
	var files certificate.Files
	var rootsFile string
	for _, prefix := range []string{otlpPrefix, otlpTracesPrefix} { // the later one wins, as in the SDK
		if cert := s.get(prefix + "CLIENT_CERTIFICATE"); cert != "" {
			files = certificate.Files{Cert: cert, Key: s.get(prefix + "CLIENT_KEY")}
		}
		if file := s.get(prefix + "CERTIFICATE"); file != "" {
			rootsFile = file
		}
	}
	if files.Cert == "" {
		return nil, nil, nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if rootsFile != "" {
		text, err := os.ReadFile(rootsFile)
		if err != nil {
			return nil, nil, err
		}
		config.RootCAs = x509.NewCertPool()
		config.RootCAs.AppendCertsFromPEM(text) // FromEnvironment has checked it
	}
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		return nil, nil, err
	}
	store := certificate.Adopt(files, pair, log)
	certificate.Present(config, store.Certificates)
	return config, store, nil
}

// CertificateExpiries lists the client certificate, if there is one. The Tracer may be nil.
func (t *Tracer) CertificateExpiries() []certificate.Expiry {
	if t == nil {
		return nil
	}
	return t.exporter.certificate.Expiries("tracing")
}
