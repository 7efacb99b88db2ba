package postgres

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgservicefile"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
)

// chooseTLS applies the default of sslmode, unless the operator has set one. PostgreSQL's own default, prefer,
// sends the password to anybody on the network path, so it remains only for local hosts.
func (t *target) chooseTLS(parameters url.Values) {
	if t.tlsMode = explicitMode(parameters); t.tlsMode != "" {
		return
	}
	t.tlsMode = "sslmode=prefer, the default for a local host"
	c := t.ConnConfig
	var attempts []*pgconn.FallbackConfig
	for _, a := range t.attempts() {
		switch {
		case isLocal(a):
			attempts = append(attempts, a)
		case a.TLSConfig != nil:
			a.TLSConfig.InsecureSkipVerify = false
			a.TLSConfig.ServerName = a.Host
			attempts = append(attempts, a)
			t.tlsMode = "sslmode=verify-full, the default for a host that is not local"
		}
	}
	c.Host = attempts[0].Host
	c.Port = attempts[0].Port
	c.TLSConfig = attempts[0].TLSConfig
	c.Fallbacks = attempts[1:]
}

// attempts lists the hosts in the order in which they are tried, with and without TLS.
func (t target) attempts() []*pgconn.FallbackConfig {
	c := t.ConnConfig
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

func isLocal(a *pgconn.FallbackConfig) bool {
	network, address := pgconn.NetworkAddress(a.Host, a.Port)
	return network == "unix" || httpclient.IsLocal(&url.URL{Host: address})
}

// explicitMode describes the sslmode that the operator has set, in pgx's order of precedence, or returns "".
func explicitMode(parameters url.Values) string {
	for _, source := range []struct{ mode, name string }{
		{parameters.Get("sslmode"), "the URL"},
		{serviceMode(parameters), "the service file"},
		{os.Getenv("PGSSLMODE"), "PGSSLMODE"},
	} {
		if source.mode != "" {
			return fmt.Sprintf("sslmode=%s, from %s", source.mode, source.name)
		}
	}
	return ""
}

// serviceMode returns the sslmode of the URL's entry in the service file, which pgx has already read.
func serviceMode(parameters url.Values) string {
	name := cmp.Or(parameters.Get("service"), os.Getenv("PGSERVICE"))
	if name == "" {
		return ""
	}
	home, _ := os.UserHomeDir() // without one, the file is not found
	file, err := pgservicefile.ReadServicefile(cmp.Or(parameters.Get("servicefile"), os.Getenv("PGSERVICEFILE"), filepath.Join(home, ".pg_service.conf")))
	if err != nil {
		return ""
	}
	service, err := file.GetService(name)
	if err != nil {
		return ""
	}
	return service.Settings["sslmode"]
}

// errTLS is wrapped when the database is up, and does not offer the TLS that the URL requires.
var errTLS = errors.New("the TLS check has failed")

const (
	privateCAHint = "for a private CA, add sslrootcert=FILE to the URL"
	noTLSHint     = "on a trusted network without TLS, set sslmode=disable in the URL"
	hostNameHint  = "use a host name that the certificate has, or set sslmode=verify-ca and sslrootcert=FILE with your database's private CA"
)

// connectError is a failure to connect, with the sslmode that was used.
type connectError struct {
	cause   error
	tlsMode string
}

func (e *connectError) Error() string { return e.cause.Error() + modeOf(e) }
func (e *connectError) Unwrap() error { return e.cause }

// modeOf returns the sslmode of a connectError as the end of a message, and "" for other errors.
func modeOf(err error) string {
	if e, ok := errors.AsType[*connectError](err); ok {
		return " (" + e.tlsMode + ")"
	}
	return ""
}

// explain adds the sslmode to a failure to connect, and the remedy if TLS is the cause.
func (t target) explain(err error) error {
	if !errors.As(err, new(*pgconn.ConnectError)) {
		return err
	}
	err = &connectError{err, t.tlsMode}
	switch {
	case errors.As(err, new(*pgconn.PgError)): // a server has replied, after TLS or without it
		return err
	case t.mayUsePlainText(): // a later attempt has failed for another reason
		return err
	case errors.As(err, new(x509.HostnameError)):
		return fmt.Errorf("%w: %w: %s; %s", errTLS, err, hostNameHint, noTLSHint)
	case isUntrusted(err):
		return fmt.Errorf("%w: %w: %s; %s", errTLS, err, privateCAHint, noTLSHint)
	case strings.Contains(err.Error(), "server refused TLS connection"): // pgx has no type for it
		return fmt.Errorf("%w: %w: enable TLS in the database (%s); %s", errTLS, err, privateCAHint, noTLSHint)
	}
	return err
}

// mayUsePlainText reports whether every host is also tried without TLS.
func (t target) mayUsePlainText() bool {
	all := t.attempts()
	return !slices.ContainsFunc(all, func(a *pgconn.FallbackConfig) bool {
		return !slices.ContainsFunc(all, func(other *pgconn.FallbackConfig) bool { return other.Host == a.Host && other.TLSConfig == nil })
	})
}

// isUntrusted also knows the errors of verify-ca, which pgx does not wrap as crypto/tls does.
func isUntrusted(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError)) ||
		errors.As(err, new(x509.UnknownAuthorityError)) ||
		errors.As(err, new(x509.CertificateInvalidError))
}
