package intake

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// Options configures a Service. A zero field selects its default.
type Options struct {
	// Workers is the number of goroutines that validate statuses. All statuses of a conversation
	// use the same worker, which preserves their order. Default 4.
	Workers int
	// QueueLength is how many statuses per worker may wait for a directory lookup. Default 32768.
	QueueLength int
	// MaxPendingBytes separately limits the data waiting for the stream, for the workers and for
	// the directory. Statuses above the limit are rejected with status.ErrOverloaded. Those that
	// cannot be rejected are dropped above twice the limit. Default 64 MiB.
	MaxPendingBytes int
	// MaxInFlight is how many statuses may be on their way to the stream before the heaviest
	// publishers have to wait. A large status counts once per KiB. Default 384; package app uses
	// 1024 in a cluster.
	MaxInFlight int
	// Undelivered returns how many stored statuses wait for delivery. The heaviest publishers wait
	// while there are hundreds. It must not block. Default: always 0.
	Undelivered func() int
	// LacksSpace, if set, makes the heaviest publishers wait while it returns true. It must not block.
	LacksSpace func() bool
	// Submissions is a second connection with the same permissions, on which statuses are
	// received. Without it, a flood delays the stream's replies. The caller closes it. Default:
	// the first connection.
	Submissions *nats.Conn
	// Entrance is a subscription on Submissions that was opened earlier. Default: Start opens one.
	Entrance *Entrance
	// OnBacklog is called for each status that is received while the NATS server has many more
	// queued for the connection. It must not block. Default: nothing.
	OnBacklog func()
	// OnRejected is called for each NATS status or run request that is rejected or dropped. It must
	// not block. Default: nothing.
	OnRejected func(ingest.Rejection)
	// Storable returns an error, which is sent to the publisher, if the stream cannot store. It is
	// called for every status and must not block. Default: always nil.
	Storable func() error
	// Outage returns an error while a forwarded status would not be stored. Statuses without a reply
	// subject wait meanwhile. It is not called concurrently, and must not block. Default: always nil.
	Outage func() error
	// StalledAt returns when a stall of the process began, until Deps.Deletions has what was deleted
	// meanwhile. Otherwise it returns the zero time. Storable and Outage must fail for as long. It is
	// called for every status and must not block. Default: always the zero time.
	StalledAt func() time.Time
	// RecoveredAt returns when StalledAt last became zero. It must change first, and must not block.
	// Default: always the zero time.
	RecoveredAt func() time.Time
	// IsDeletedWork reports whether work that began at a time belongs to a deleted conversation with the id. It
	// must not block. Default: always false.
	IsDeletedWork func(c status.ConversationID, began time.Time) bool
	// IsOfOtherUsers reports whether work began while an external directory gave the id to other users. It must not
	// block. Default: always false.
	IsOfOtherUsers func(c status.ConversationID, began time.Time) bool
	// StaysDeleted reports whether an id that the directory lacks is certainly that of a deleted
	// conversation. It must not block. Default: always false.
	StaysDeleted func(status.ConversationID) bool
	// DirectoryWait is how long a status without a reply subject waits for a directory that fails.
	// Default: it is rejected at the first failure.
	DirectoryWait time.Duration
	// AwaitStored returns when the stream has stored everything that the first connection has sent.
	// Default: it returns at once.
	AwaitStored func(context.Context) error
	// Commit returns when the statuses that the stream has acknowledged are on disk. It precedes their
	// acknowledgements, and is not called concurrently. Default: they do not wait.
	Commit func(context.Context) error
	// Clustered means that the stream's leader can change, so that a status may reach the stream twice.
	Clustered bool
	// BatchSubject returns the subject on which the client with a public nkey may send batches, or "".
	// It must not block. Default: always "".
	BatchSubject func(nkey string) string
	// Tracer records the validation and storage of sampled statuses. Default: no tracing.
	Tracer span.Tracer
	// Logger receives failures, and rejections that could not be sent to the publisher. Payloads
	// are never logged. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the default options.
func DefaultOptions() Options {
	return Options{
		Workers:         4,
		QueueLength:     32768,
		MaxPendingBytes: 64 << 20,
		MaxInFlight:     384,
		Undelivered:     func() int { return 0 },
		OnBacklog:       func() {},
		OnRejected:      func(ingest.Rejection) {},
		Storable:        func() error { return nil },
		Outage:          func() error { return nil },
		StalledAt:       func() time.Time { return time.Time{} },
		RecoveredAt:     func() time.Time { return time.Time{} },
		IsDeletedWork:   func(status.ConversationID, time.Time) bool { return false },
		IsOfOtherUsers:  func(status.ConversationID, time.Time) bool { return false },
		StaysDeleted:    func(status.ConversationID) bool { return false },
		AwaitStored:     func(context.Context) error { return nil },
		BatchSubject:    func(string) string { return "" },
		Logger:          slog.New(slog.DiscardHandler),
	}
}

// Validate returns an error that lists every invalid value.
func (o Options) Validate() error {
	return errors.Join(
		options.ZeroOrAtLeast("broadcaster: workers", o.Workers, 1),
		options.ZeroOrAtLeast("broadcaster: queue length", o.QueueLength, 1),
		options.ZeroOrAtLeast("broadcaster: max pending bytes", o.MaxPendingBytes, 1),
		options.ZeroOrAtLeast("broadcaster: max in flight", o.MaxInFlight, 1),
	)
}
