package postgres

import (
	"crypto/tls"
	"log/slog"
	"regexp"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/statuswire/statuswire/internal/platform/certificate"
)

var certificateParameter = regexp.MustCompile(`\bssl(cert|key)=`)

// certificateFiles returns the URL's sslcert and sslkey. pgx does not expose them, but it keeps
// parameters that it does not know.
func (t target) certificateFiles() certificate.Files {
	renamed, err := pgconn.ParseConfig(certificateParameter.ReplaceAllString(t.ConnConfig.ConnString(), "file_of_$1="))
	if err != nil {
		return certificate.Files{}
	}
	return certificate.Files{Cert: renamed.RuntimeParams["file_of_cert"], Key: renamed.RuntimeParams["file_of_key"]}
}

// adoptCertificate makes connections to t take their client certificate from a Store, which reports
// its expiry and outlasts a faulty renewal. It returns nil if the URL names no pair, or an encrypted key.
// pgx then reads any files itself, for each connection.
func (t target) adoptCertificate(log *slog.Logger) *certificate.Store {
	files := t.certificateFiles()
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil || t.ConnConfig.SSLCertMode == "disable" {
		return nil
	}
	configs := []*tls.Config{t.ConnConfig.TLSConfig}
	for _, fallback := range t.ConnConfig.Fallbacks {
		configs = append(configs, fallback.TLSConfig)
	}
	configs = slices.DeleteFunc(configs, func(c *tls.Config) bool { return c == nil })
	if len(configs) == 0 {
		return nil
	}
	store := certificate.Adopt(files, pair, log)
	for _, config := range configs {
		certificate.Present(config, store.Certificates)
	}
	return store
}

// certificates returns the stores of the current endpoints.
func (s *Source) certificates() []*certificate.Store {
	all := slices.Compact([]*certificate.Store{s.queries.Load().certificate, s.notifications.Load().certificate})
	return slices.DeleteFunc(all, func(store *certificate.Store) bool { return store == nil })
}

func (s *Source) pollCertificates() {
	for _, store := range s.certificates() {
		store.Poll()
	}
}

// CertificateExpiries lists the client certificates that the database's URLs name.
func (s *Source) CertificateExpiries() (all []certificate.Expiry) {
	for _, store := range s.certificates() {
		all = append(all, store.Expiries("directory")...)
	}
	return all
}
