package backup

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/store/snapshot"
)

// Deps holds the dependencies of a Service. They are required unless noted otherwise.
type Deps struct {
	// Authorize is called with the name of the key that starts a restore. The check that it
	// returns must pass before the first stream is replaced. It may be nil.
	Authorize func(key string) func(context.Context) error
	// Status and State are the backup component's connections to the accounts STATUS and STATE.
	Status, State *nats.Conn
	// Issuer signs backups, and verifies that a file to restore came from this installation.
	Issuer nkeys.KeyPair
	// Audit records who took or restored a backup.
	Audit Recorder
	// OnReplacing is called with the name of a stream that is about to reject writes, and with
	// "" when it accepts them again.
	OnReplacing func(stream string)
	// OpenRuns returns the messages of RUNS that may be replaced during a backup. It may be nil.
	OpenRuns func(context.Context) ([]snapshot.Message, error)
	// UnloadRuns makes the owner of the runs discard its in-memory state. It may be nil.
	UnloadRuns func()
	// OnRestored is called after a complete or partial restore, because cached data may now be
	// stale.
	OnRestored func(context.Context)
	// Sync returns when a restored stream is on disk, in a cluster on a majority. It may be nil.
	Sync func(ctx context.Context, stream string) error
}

// Recorder records audit events without blocking.
type Recorder interface{ Record(audit.Event) }

// Options configures a Service. Zero values select the defaults.
type Options struct {
	// Dir is the working directory for uploads and for copies of replaced streams. Only this
	// service may write to it, and Resume removes any leftovers. Required.
	Dir string
	// Version and Node are written into the backup.
	Version, Node string
	// MarkerPeriod is how long the server remembers removals. An older backup needs a confirmation.
	// Default: for ever.
	MarkerPeriod time.Duration
	// IdleTimeout is how long a job waits for the client's next request. Default 30 s.
	IdleTimeout time.Duration
	// Logger records failures. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults. Dir has no default.
func DefaultOptions() Options {
	return Options{IdleTimeout: 30 * time.Second, Logger: slog.New(slog.DiscardHandler)}
}

// Validate returns an error that lists every invalid option.
func (o Options) Validate() error {
	var errs []error
	if o.Dir == "" {
		errs = append(errs, errors.New("backup: the working directory is not set"))
	}
	errs = append(errs, options.NotNegative("backup: idle time", o.IdleTimeout))
	return errors.Join(errs...)
}
