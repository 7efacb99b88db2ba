package broadcaster

import (
	"context"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// Broadcaster is the part of the server that validates and stores statuses. It cannot be restarted
// after Stop. It is safe for concurrent use.
//
// Deprecated: Run the server with package app.
type Broadcaster struct{ intake *intake.Service }

// New creates the Broadcaster for the named node without starting it. nc needs the
// broadcaster's permissions from nats.conf. The caller remains responsible for closing nc.
//
// Deprecated: Run the server with package app. To publish, use a Publisher.
func New(nc *nats.Conn, node string, dir Directory, opts Options) (*Broadcaster, error) {
	b, err := intake.New(nc, node, opts.intakeDeps(dir), opts.intakeOptions())
	if err != nil {
		return nil, err
	}
	return &Broadcaster{b}, nil
}

// Start subscribes to published statuses and returns once the subscription is active.
func (b *Broadcaster) Start(ctx context.Context) error { return b.intake.Start(ctx) }

// Stop stops accepting statuses, processes those already received and flushes them to the
// server. If ctx ends first, the rest are dropped; none of them was acknowledged.
func (b *Broadcaster) Stop(ctx context.Context) error { return b.intake.Stop(ctx) }

// Stats returns the current counters. They are not read atomically as a set.
func (b *Broadcaster) Stats() Stats { return Stats(b.intake.Stats()) }

// Barrier waits until every NATS message that the server has routed to the Broadcaster so far is
// forwarded, rejected or passed to Options.Hold.
func (b *Broadcaster) Barrier(ctx context.Context) error { return b.intake.Barrier(ctx) }

// Discard returns when every NATS message that has arrived for a deleted conversation is rejected
// or forwarded. It does nothing if exists, which must bypass caches, reports that the id is in use
// again.
func (b *Broadcaster) Discard(ctx context.Context, c status.ConversationID, exists func(context.Context, status.ConversationID) (bool, error)) error {
	return b.intake.Discard(ctx, c, exists)
}

// AdmitRunRequest checks the conversation of a run request that did not arrive over NATS.
func (b *Broadcaster) AdmitRunRequest(ctx context.Context, c status.ConversationID) *status.Error {
	return b.intake.AdmitRunRequest(ctx, c, time.Now())
}

// Local returns the entry point for Statuswire's own transports.
//
// Deprecated: Use a Publisher.
func (b *Broadcaster) Local() ingest.Sink { return ingest.SinkOf(b.intake.Local()) }

// StreamFailed notifies the publishers of statuses forwarded since the given time that these may
// not have been stored. Call it only after Options.Storable has begun to return an error.
func (b *Broadcaster) StreamFailed(since time.Time) { b.intake.StreamFailed(since) }

// LeaderElected notifies the publishers of statuses forwarded so far that these may not have been
// stored.
func (b *Broadcaster) LeaderElected() { b.intake.LeaderElected() }

// RefuseAll rejects every status published through the node with status.ErrUnavailable, until
// nc is closed. reason returns the start of the error text. nc needs the same permissions as for
// New.
//
// Deprecated: Run the server with package app.
func RefuseAll(nc *nats.Conn, node string, reason func() string) error {
	return intake.RefuseAll(nc, node, reason)
}

// Directory looks up conversations.
//
// An implementation can enable a faster path for statuses by adding the following method, which
// reports without blocking whether Categories would return the category from memory:
//
// # KnowsCategory(id status.ConversationID, cat status.Category) bool
//
// Deprecated: Run the server with package app.
type Directory interface {
	// Categories returns the default and custom categories of a conversation. An unknown id yields
	// directory.ErrNotFound; any other error is treated as temporary. The context is canceled when
	// the Broadcaster stops.
	Categories(ctx context.Context, id status.ConversationID) ([]status.Category, error)
	// Remembers reports whether Categories can answer from memory. It is called before Categories,
	// so that a slow lookup does not delay other conversations.
	Remembers(id status.ConversationID) bool
}

// Runs handles run requests, and the statuses that belong to runs.
//
// Deprecated: Run the server with package app.
type Runs interface {
	// Wants reports whether Submit could take, reject or delay a status with this normalized
	// payload. It does not block, and keeps no reference to the payload.
	Wants(c status.ConversationID, cat status.Category, payload []byte) bool
	// Submit is called for every valid status. If it neither takes nor rejects the status, the
	// status is stored as usual.
	Submit(c status.ConversationID, cat status.Category, m *nats.Msg) (taken bool, refusal *status.Error)
	// Request executes a service's status.RunRequest in the background.
	Request(c status.ConversationID, body []byte, reply func([]byte))
}

// Stats holds the counters since Start.
//
// Deprecated: Run the server with package app.
type Stats struct {
	Received   uint64            // all statuses received
	Forwarded  uint64            // passed to the stream, which acknowledges them
	Refused    map[string]uint64 // rejected, by error name, such as "unknown_category"
	Unanswered uint64            // rejected without a reply to the publisher
	Dropped    uint64            // dropped without a reply: under extreme overload, or from the backlog after a revocation

	Waiting    int           // statuses that wait for storage or delivery to catch up now
	Overloaded time.Duration // time during which publishers were slowed down noticeably, or rejected
}

// Options configures a Broadcaster. A zero field selects its default.
//
// Deprecated: Run the server with package app, and set the fields of app.Options.Broadcaster.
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
	// Submissions is a second connection with the broadcaster's permissions, on which statuses are
	// received. Without it, a flood delays the stream's replies. The caller closes it. Default:
	// the first connection.
	Submissions *nats.Conn
	// OnBacklog is called for each status that is received while the NATS server has many more
	// queued for the connection. It must not block. Default: nothing.
	OnBacklog func()
	// OnRejected is called for each NATS status or run request that is rejected or dropped. It must
	// not block. Default: nothing.
	//
	// Deprecated: Only package app can set it, because it needs internal types.
	OnRejected func(ingest.Rejection)
	// Storable returns an error, which is sent to the publisher, if the stream cannot store. It is
	// called for every status and must not block. Default: always nil.
	Storable func() error
	// Hold is called when a NATS message begins to wait for the directory or the stream. Its
	// result is called after the wait, and rejects the message if its publisher may have lost
	// access meanwhile. Neither may block. Default: no check.
	Hold func(status.ConversationID, status.Category) func() *status.Error
	// Runs handles run requests and statuses. Default: runs are disabled.
	Runs Runs
	// Tracer records the validation and storage of sampled statuses. Default: no tracing.
	//
	// Deprecated: Only package app can set it, because it needs internal types.
	Tracer span.Tracer
	// Logger receives failures, and rejections that could not be sent to the publisher. Payloads
	// are never logged. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the default options of a Broadcaster.
//
// Deprecated: A zero field of Options selects its default.
func DefaultOptions() Options {
	d := intake.DefaultOptions()
	return Options{
		Workers:         d.Workers,
		QueueLength:     d.QueueLength,
		MaxPendingBytes: d.MaxPendingBytes,
		MaxInFlight:     d.MaxInFlight,
		Undelivered:     d.Undelivered,
		OnBacklog:       d.OnBacklog,
		OnRejected:      d.OnRejected,
		Storable:        d.Storable,
		Logger:          d.Logger,
	}
}

// Validate returns an error that lists every invalid value.
func (o Options) Validate() error { return o.intakeOptions().Validate() }

func (o Options) intakeOptions() intake.Options {
	_, guardsSenders := o.Runs.(senderGuard)
	return intake.Options{
		HoldPerWait:     !guardsSenders,
		Workers:         o.Workers,
		QueueLength:     o.QueueLength,
		MaxPendingBytes: o.MaxPendingBytes,
		MaxInFlight:     o.MaxInFlight,
		Undelivered:     o.Undelivered,
		Submissions:     o.Submissions,
		OnBacklog:       o.OnBacklog,
		OnRejected:      o.OnRejected,
		Storable:        o.Storable,
		Tracer:          o.Tracer,
		Logger:          o.Logger,
	}
}
