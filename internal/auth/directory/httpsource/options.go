package httpsource

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"time"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/protocol/webhook"
)

// Options configures a Source. A zero field selects its default.
type Options struct {
	// URL is the endpoint for lookups. It must use https, unless the host is local or PlainHTTP
	// is set. It may contain secrets, so logs and errors show only its host. Required.
	URL string
	// PlainHTTP allows an http URL, for use on a private network. Responses are not signed, so
	// anyone on the network path could forge them. Default false.
	PlainHTTP bool
	// SecretFile contains the secrets in the format of webhook.ParseSecrets. Requests are
	// signed with all of them, and notifications may be signed with any. Required.
	SecretFile string
	// CAFile contains the PEM certificates of the CAs trusted for the backend. Default: the
	// system roots.
	CAFile string
	// Timeout limits a request, measured from when it is sent. Default 1 s.
	Timeout time.Duration
	// Connections limits the number of concurrent requests. Default 32.
	Connections int
	// Retry is the initial delay between probes of a failing backend. It doubles up to 1 s.
	// Default 100 ms.
	Retry time.Duration
	// Alive is the interval between health checks, which detect outages while there are no
	// lookups. Default 10 s.
	Alive time.Duration
	// Logger receives operational messages. Default: discard.
	Logger *slog.Logger
}

// Validate reports the first missing or invalid option. It reads no files.
func (o Options) Validate() error {
	u, err := url.Parse(o.URL)
	switch {
	case o.URL == "":
		return errors.New("the backend url is missing")
	case err != nil || u.Host == "" || !httpclient.HasWebScheme(u):
		return errors.New(`the url is invalid: use the form "https://app.example.com/statuswire"`) // err would quote the URL
	case u.User != nil:
		return errors.New("the url contains a user or a password: remove them, requests are authenticated by their signature")
	case u.Scheme == "http" && !o.PlainHTTP && !httpclient.IsLocal(u):
		return errors.New("the url uses http, so anyone on the network path could change who has access: use https, or set plain_http on a private network")
	case o.SecretFile == "":
		return errors.New("secret_file is missing: write a secret to a file, for example from " + webhook.SecretCommand + ", and share it with the backend")
	case o.Timeout < 0 || o.Retry < 0 || o.Alive < 0:
		return fmt.Errorf("timeouts are %v, %v and %v: they must not be negative", o.Timeout, o.Retry, o.Alive)
	case o.Connections < 0:
		return fmt.Errorf("connections is %d: it must not be negative", o.Connections)
	}
	return nil
}

// DefaultOptions returns the defaults of the optional settings.
func DefaultOptions() Options {
	return Options{
		Timeout: time.Second, Connections: 32, Retry: 100 * time.Millisecond, Alive: 10 * time.Second,
		Logger: slog.New(slog.DiscardHandler),
	}
}
