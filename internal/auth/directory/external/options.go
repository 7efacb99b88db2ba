package external

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/auth/directory/httpsource"
	"github.com/statuswire/statuswire/internal/auth/directory/natssource"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
)

// Kind says where it is kept who may see which conversation.
type Kind string

// The kinds of directory.
const (
	KV       Kind = "kv"       // in the server, by the command line
	Postgres Kind = "postgres" // in a database of the team's
	HTTP     Kind = "http"     // a back end of the team's knows
	NATS     Kind = "nats"     // likewise, and it is asked over NATS
)

// Options are the settings of the directory.
type Options struct {
	// Kind is KV by default: then there is no directory elsewhere.
	Kind Kind
	// Cache says how long answers are believed, of whatever kind.
	Cache cache.Options
	// The settings of each kind, of which that of Kind counts.
	Postgres postgres.Options
	HTTP     httpsource.Options
	NATS     natssource.Options
	// Connect opens the connection on which a service is asked over NATS. Required for
	// that kind.
	Connect func() (*nats.Conn, error)
}

// Elsewhere is true when the directory is not in the server.
func (o Options) Elsewhere() bool { return o.Kind != "" && o.Kind != KV }

// Warnings returns what is allowed but unsafe in the settings. It does not connect.
func (o Options) Warnings() []error {
	if o.Kind != Postgres {
		return nil
	}
	return o.Postgres.Warnings()
}

// Answers is what decides about them: it should be the same on all servers.
func (o Options) Answers() string {
	return fmt.Sprintf("%s %+v", cmp.Or(o.Kind, KV), o.Cache)
}

// patience is how long a question may take: up to two queries, or one question with the
// wait for its turn. They give up by themselves.
func (o Options) lookupTimeout() time.Duration {
	timeout := cmp.Or(o.Postgres.Timeout, postgres.DefaultOptions().Timeout)
	switch o.Kind {
	case HTTP:
		timeout = cmp.Or(o.HTTP.Timeout, httpsource.DefaultOptions().Timeout)
	case NATS:
		timeout = cmp.Or(o.NATS.Timeout, natssource.DefaultOptions().Timeout)
	}
	return 2*timeout + time.Second
}

// source returns what the kind asks.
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
		o.NATS.Conn, o.NATS.Logger = nc, log
		return natssource.New(o.NATS)
	default:
		return nil, fmt.Errorf("directory kind %q is not an external directory", o.Kind)
	}
}
