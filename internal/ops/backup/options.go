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

// Deps are what a Service works with. All are required.
type Deps struct {
	// Permit is called with the name of the key that begins a restore. The check that it returns
	// must pass before the first stream is replaced. It may be nil.
	Authorize func(key string) func(context.Context) error
	// Status and State are connections of the engine's PartBackup and PartStateBackup.
	Status, State *nats.Conn
	// Issuer signs what is written and tells whether this installation has written what is
	// to be restored.
	Issuer nkeys.KeyPair
	// Audit hears who has taken a backup, and who has restored one.
	Audit Recorder
	// Replacing is told of a stream that nothing can be stored in until it is told "".
	OnReplacing func(stream string)
	// OpenRuns returns the messages of RUNS that may be replaced during a backup. It may be nil.
	OpenRuns func(context.Context) ([]snapshot.Message, error)
	// UnloadRuns makes the owner of the runs discard its memory. It may be nil.
	UnloadRuns func()
	// Restored is called when streams were put back, whether all were or not: what is kept
	// in memory of them may be of before.
	OnRestored func(context.Context)
	// Sync returns when the acknowledged writes to a stream are on disk. It may be nil.
	Sync func(ctx context.Context, stream string) error
}

// Recorder takes security events. It does not wait.
type Recorder interface{ Record(audit.Event) }

// Options of a Service. Zero means the default everywhere.
type Options struct {
	// Dir is a folder for what is being restored, and for copies of what is replaced. Only
	// this service writes there, and Resume removes what is left. Required.
	Dir string
	// Version and Node are written into the backup.
	Version, Node string
	// Idle is how long the other side may be silent. Default 30 s.
	IdleTimeout time.Duration
	// Logger hears of failures. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions are the options with every default filled in; Dir has none.
func DefaultOptions() Options {
	return Options{IdleTimeout: 30 * time.Second, Logger: slog.New(slog.DiscardHandler)}
}

// Validate reports every value that cannot be used.
func (o Options) Validate() error {
	var errs []error
	if o.Dir == "" {
		errs = append(errs, errors.New("backup: the working directory is not set"))
	}
	errs = append(errs, options.NotNegative("backup: idle time", o.IdleTimeout))
	return errors.Join(errs...)
}
