package external

import (
	"cmp"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/auth/directory/natssource"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/auth/directory/tokenclaim"
)

// Kind selects where conversations and their members are stored.
type Kind string

// Directory kinds.
const (
	KV       Kind = "kv"       // built in, managed with the CLI
	Postgres Kind = "postgres" // an external PostgreSQL database
	HTTP     Kind = "http"     // an application backend, queried over HTTP
	NATS     Kind = "nats"     // an application backend, queried over NATS
	Token    Kind = "token"    // a claim in each user's token; see package tokenclaim
)

// Options configures the directory.
type Options struct {
	// Kind defaults to KV, which means that there is no external directory.
	Kind Kind
	// Cache configures caching for all external kinds.
	Cache cache.Options
	// Per-kind settings. Only those that match Kind are used.
	Postgres postgres.Options
	HTTP     httpsource.Options
	NATS     natssource.Options
	Token    tokenclaim.Options
	// Connect opens the connection for querying the backend. Required if Kind is NATS.
	Connect func() (*nats.Conn, error)
}

// Elsewhere reports whether the built-in directory is replaced.
func (o Options) Elsewhere() bool { return o.Kind != "" && o.Kind != KV }

// Warnings reports settings that are valid but unsafe, or probably unintended. It does not connect.
func (o Options) Warnings() []error {
	if o.Kind == Token {
		return tokenclaim.Warnings(o.Token)
	}
	return nil
}

// Answers returns a summary of the settings that affect lookup results. It should be the same
// on all nodes.
func (o Options) Answers() string {
	if o.Kind == Token {
		claim := strings.Join(tokenclaim.PathOf(o.Token), "\n") // differs from one name with dots
		return fmt.Sprintf("%s %q %v %v", o.Kind, claim, o.Token.AllowAll, o.Token.AllCategories())
	}
	return fmt.Sprintf(answersFormat, cmp.Or(o.Kind, KV), o.Cache.LastGood, o.Cache.AcceptUnknown)
}

// answersFormat gives the same text as release 0.9, whose nodes compare its digest.
const answersFormat = "%s {Timeout:0s Heard:0s Unheard:0s Negative:0s LastGood:%v Known:0s MaxAnswers:0 MaxNegatives:0 AcceptUnknown:%t}"

// natsConfirmations leaves a responder that handles one request at a time room for logins.
const natsConfirmations = 16

// MaxConfirmations returns how many checks of open subscriptions may run at once. It is 0 for the kinds that
// need none, because they report every change.
func (o Options) MaxConfirmations() int {
	switch o.Kind {
	case Postgres:
		return cmp.Or(o.Postgres.Connections, postgres.DefaultOptions().Connections)
	case HTTP:
		return cmp.Or(o.HTTP.Connections, httpsource.DefaultOptions().Connections)
	case NATS:
		return natsConfirmations
	}
	return 0
}

// SlowConfirmation returns the duration of a check from which the directory counts as overloaded.
func (o Options) SlowConfirmation() time.Duration { return o.timeout() / 4 }

// lookupTimeout is an upper bound for one lookup, which is up to two queries, or one request
// plus its wait for a slot. The sources also apply their own timeouts.
func (o Options) lookupTimeout() time.Duration { return 2*o.timeout() + time.Second }

// timeout returns the limit of one query or request.
func (o Options) timeout() time.Duration {
	switch o.Kind {
	case HTTP:
		return cmp.Or(o.HTTP.Timeout, httpsource.DefaultOptions().Timeout)
	case NATS:
		return cmp.Or(o.NATS.Timeout, natssource.DefaultOptions().Timeout)
	}
	return cmp.Or(o.Postgres.Timeout, postgres.DefaultOptions().Timeout)
}

// newSource creates the source for the configured kind.
func (o Options) newSource(log *slog.Logger) (Source, error) {
	switch o.Kind {
	case Postgres:
		o.Postgres.Logger = log
		return postgres.New(o.Postgres)
	case HTTP:
		o.HTTP.Logger = log
		return httpsource.New(o.HTTP)
	case NATS:
		nc, err := o.Connect()
		if err != nil {
			return nil, err
		}
		o.NATS.Conn = nc
		o.NATS.Logger = log
		return natssource.New(o.NATS)
	default:
		return nil, fmt.Errorf("directory kind %q is not an external directory", o.Kind)
	}
}
