package externalstream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natslink"
	"github.com/statuswire/statuswire/status"
)

// retryDelay is the pause after the consumer has failed.
const retryDelay = time.Second

// Options names what to read. All fields but Domain are required.
type Options struct {
	Stream, Consumer string
	// Domain is the JetStream domain of the stream, if that is not the domain of the connection's server.
	Domain string
	// Prefix is that of the subjects in the stream, and DirectPrefix that of the subscription.
	Prefix, DirectPrefix natslink.Prefix
}

// Store reads STATUS, keeps the bookmark, and reaches runs without the directory. *runs.Service implements
// and describes it.
type Store interface {
	History
	RecentHeaders(ctx context.Context, name string, visit func(value string)) error
	LoadBookmark(context.Context) (ingest.Bookmark, error)
	SaveBookmark(ctx context.Context, last uint64, data []byte) (seq uint64, err error)
	Inspect(ctx context.Context, c status.ConversationID, body []byte) ([]byte, *status.Error)
	End(ctx context.Context, c status.ConversationID, body []byte) ([]byte, *status.Error)
}

// Deps connects a Reader to its node. All fields are required. The functions are first called during Run.
type Deps struct {
	Sink  func() ingest.Intake
	Store func() Store
	// DeletedUntil returns the time up to which an id belonged to deleted conversations. It must not block.
	DeletedUntil func(status.ConversationID) time.Time
	// RunDeletedAt returns when a run with this id was last deleted, or the zero time. It must not block.
	RunDeletedAt func(c status.ConversationID, run string) time.Time
	// DirectoryIsUp reports whether an external directory answers for any conversation.
	DirectoryIsUp func() bool
	Clustered     bool
	OnRejected    func(ingest.Rejection)
	Logger        *slog.Logger
}

// Link is what Run needs of the node that holds the lease. All fields are required.
type Link struct {
	Conn       *nats.Conn // to the other system
	HoldsLease func() bool
	// Request executes a run request on this server. Any failure is returned as an error reply.
	Request func(ctx context.Context, c status.ConversationID, body []byte) []byte
	// OnState gets nil when reading begins, or the error that keeps the stream from being read.
	OnState func(error)
	// OnDelayed gets this server's temporary errors.
	OnDelayed func(error)
}

// Reader reads one stream. It is safe for concurrent use, with one call of Run at a time.
type Reader struct {
	opts Options
	deps Deps

	info     atomic.Pointer[jetstream.StreamInfo] // see remote.info
	progress progress
	lags     lagTracker
	clock    remoteClock
	limits   string // the last result of limitsThatLose

	received, rejected atomic.Uint64
}

// New returns a Reader that reads nothing yet.
func New(opts Options, deps Deps) *Reader {
	return &Reader{opts: opts, deps: deps, lags: lagTracker{entries: map[status.ConversationID]*lagEntry{}}}
}

// Totals returns how many messages were read, and how many of them were rejected.
func (r *Reader) Totals() (received, rejected uint64) { return r.received.Load(), r.rejected.Load() }

// Lag returns for how long the next message has waited. It is 0 if none waits, or the stream cannot be read.
func (r *Reader) Lag() time.Duration { return r.progress.lag() }

// Waiting returns the number of conversations that wait for the directory, apart from the others.
func (r *Reader) Waiting() int { return r.progress.countWaiting() }

// Run reads the stream until ctx ends.
func (r *Reader) Run(ctx context.Context, link Link) {
	defer r.progress.reset()
	var polling sync.WaitGroup
	defer polling.Wait()
	polling.Go(func() { r.pollLags(ctx, r.remoteOn(link.Conn)) })
	for {
		err := r.read(ctx, link)
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, errBookmarkReplaced):
			r.progress.reach(0)
			if link.HoldsLease() {
				continue
			}
		case errors.Is(err, context.DeadlineExceeded):
			err = fmt.Errorf("%w: check that JetStream is available, and this user's permissions", err)
		}
		link.OnState(fmt.Errorf("stream %s: %w", r.opts.Stream, err))
		pause.For(ctx.Done(), retryDelay)
	}
}

func (r *Reader) remoteOn(nc *nats.Conn) remote {
	return remote{nc: nc, opts: r.opts, clock: &r.clock, info: &r.info}
}

func (r *Reader) subjectsOf(c status.ConversationID) string {
	return r.opts.Prefix.External(status.ConversationSubjects(c))
}

// lastSequenceOf returns 0 if the stream has no message of the conversation. Across a leaf node, it may
// return a later sequence than the conversation's last.
func (r *Reader) lastSequenceOf(ctx context.Context, from remote, c status.ConversationID) (uint64, error) {
	if from.mayCrossLeaf() {
		end, err := from.findEnd(ctx, r.subjectsOf(c))
		return end.seq, err
	}
	return from.fetchLastSequence(ctx, r.subjectsOf(c))
}

// warnOfLimits logs the limits unless they are the same as before.
func (r *Reader) warnOfLimits(limits string) {
	if limits != "" && limits != r.limits {
		r.deps.Logger.Warn("limits of the external stream or its consumer can lose statuses that Statuswire has not read", "stream", r.opts.Stream, "limits", limits)
	}
	r.limits = limits
}
