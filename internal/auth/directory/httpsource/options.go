package httpsource

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"time"

	"github.com/statuswire/statuswire/internal/platform/httpclient"
)

// Options are the settings of a Source. Zero means the default.
type Options struct {
	// URL is where the questions are posted: of https, or of http where nobody is on the
	// way, at this machine or as PlainHTTP says. It may hold what is private: neither the
	// log nor an error has more of it than the host. Required.
	URL string
	// PlainHTTP says that the way to the back end is a network of the team's own. An
	// answer is not signed: who is on the way could write one. Default: false.
	PlainHTTP bool
	// SecretFile has the secrets, as webhook.ParseSecrets reads them: questions are
	// signed with each of them, changes may be with any. Required.
	SecretFile string
	// CAFile has the certificates, in PEM, of which one must have signed the back end's.
	// Default: those that the system trusts.
	CAFile string
	// Timeout bounds a question from when it is sent. Default 1 s.
	Timeout time.Duration
	// Connections bounds the questions at the same time. Default 32.
	Connections int
	// Retry is how long after it did not answer the back end is tried again, at first; it
	// doubles up to 1 s. Default 100 ms.
	Retry time.Duration
	// Alive is how often the back end is asked though nobody wants to know, so that it is
	// noticed when it was away. Default 10 s.
	Alive time.Duration
	// Logger takes what an operator should know. Default: discard.
	Logger *slog.Logger
}

// Validate says which setting is missing or makes no sense. It reads no file.
func (o Options) Validate() error {
	u, err := url.Parse(o.URL)
	switch {
	case o.URL == "":
		return errors.New("the backend url is missing")
	case err != nil || u.Host == "" || u.Scheme != "https" && u.Scheme != "http":
		return errors.New(`the url is invalid: use the form "https://app.example.com/statuswire"`) // err quotes it
	case u.User != nil:
		return errors.New("the url contains a user or a password: remove them, requests are authenticated by their signature")
	case u.Scheme == "http" && !o.PlainHTTP && !httpclient.IsLocal(u):
		return errors.New("the url uses http, so anyone on the network path could change who has access: use https, or set plain_http on a private network")
	case o.SecretFile == "":
		return errors.New("secret_file is missing: write a secret to a file, for example from `openssl rand -hex 32`, and share it with the backend")
	case o.Timeout < 0 || o.Retry < 0 || o.Alive < 0:
		return fmt.Errorf("timeouts are %v, %v and %v: they must not be negative", o.Timeout, o.Retry, o.Alive)
	case o.Connections < 0:
		return fmt.Errorf("connections is %d: it must not be negative", o.Connections)
	}
	return nil
}

// DefaultOptions are what the settings that may be left out are then.
func DefaultOptions() Options {
	return Options{
		Timeout: time.Second, Connections: 32, Retry: 100 * time.Millisecond, Alive: 10 * time.Second,
		Logger: slog.New(slog.DiscardHandler),
	}
}
