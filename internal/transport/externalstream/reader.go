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

const (
	// apiTimeout limits a request to the other system's JetStream.
	apiTimeout = 5 * time.Second
	// retryDelay is the pause after the consumer has failed.
	retryDelay = time.Second
	// refreshInterval is how soon a change of the stream's subjects is noticed.
	refreshInterval = 5 * time.Second
)

// Options names what to read. All fields are required.
type Options struct {
	Stream, Consumer string
	// Prefix is that of the subjects in the stream, and DirectPrefix that of the subscription.
	Prefix, DirectPrefix natslink.Prefix
}

// Deps connects a Reader to its node. All fields are required. The functions are called only during Run.
type Deps struct {
	Sink       func() ingest.BatchSink
	History    func() History
	Clustered  bool
	OnRejected func(ingest.Rejection)
	Logger     *slog.Logger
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

	config   atomic.Pointer[jetstream.StreamConfig] // nil until the stream was found
	progress progress
	applied  position // of this node's last round, in case their server forgets the acknowledgement

	received, rejected atomic.Uint64
}

// New returns a Reader that reads nothing yet.
func New(opts Options, deps Deps) *Reader { return &Reader{opts: opts, deps: deps} }

// Totals returns how many messages were read, and how many of them were rejected.
func (r *Reader) Totals() (received, rejected uint64) { return r.received.Load(), r.rejected.Load() }

// Lag returns for how long the next message has waited. It is 0 if none waits, or the stream cannot be read.
func (r *Reader) Lag() time.Duration { return r.progress.lag() }

// Run reads the stream until ctx ends.
func (r *Reader) Run(ctx context.Context, link Link) {
	defer r.progress.setOldest(time.Time{})
	for {
		err := r.read(ctx, link)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, context.DeadlineExceeded) {
			err = fmt.Errorf("%w: check that JetStream is available, and this user's permissions", err)
		}
		link.OnState(fmt.Errorf("stream %s: %w", r.opts.Stream, err))
		pause.For(ctx.Done(), retryDelay)
	}
}

// read applies one round after another, until there is an error.
func (r *Reader) read(ctx context.Context, link Link) error {
	durable, err := r.open(ctx, link.Conn)
	if err != nil {
		r.progress.setOldest(time.Time{}) // runs must still time out
		return err
	}
	var refresher sync.WaitGroup
	defer refresher.Wait()
	pulling, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	source, err := consume(pulling, link.Conn, durable, r.opts.Prefix, fail)
	if err != nil {
		return err
	}
	refresher.Go(func() {
		for pause.For(pulling.Done(), refreshInterval) {
			r.refresh(pulling, link.Conn)
		}
	})
	r.begin(source)
	link.OnState(nil)
	if err := source.awaitRedeliveries(pulling); err != nil {
		return err
	}
	w := r.newWriter(link, source.info)
	for pulling.Err() == nil {
		round, err := source.next(pulling)
		if err != nil {
			return err
		}
		if err := r.apply(ctx, w, round); err != nil {
			return err
		}
		last := round[len(round)-1]
		if err := source.acknowledge(ctx, round); err != nil {
			return err
		}
		r.progress.reach(last.position.seq)
		if source.isIdle() {
			r.progress.setOldest(time.Time{})
		}
	}
	return context.Cause(pulling)
}

func (r *Reader) open(ctx context.Context, nc *nats.Conn) (jetstream.Consumer, error) {
	stream, err := r.findStream(ctx, nc)
	if err != nil {
		return nil, err
	}
	if config := stream.CachedInfo().Config; !mayHold(config, r.opts.Prefix.Subjects()) {
		return nil, fmt.Errorf("its subjects %v do not include %s: set external_nats.stream_prefix", config.Subjects, r.opts.Prefix.Subjects())
	}
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	return openDurable(ctx, stream, r.opts)
}

func (r *Reader) findStream(ctx context.Context, nc *nats.Conn) (jetstream.Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	stream, err := js.Stream(ctx, r.opts.Stream)
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		return nil, fmt.Errorf("it does not exist: create it with the subjects %s", r.opts.Prefix.Subjects())
	case errors.Is(err, nats.ErrNoResponders):
		return nil, errors.New("JetStream is not enabled for this user's account")
	case err != nil:
		return nil, err
	}
	r.config.Store(&stream.CachedInfo().Config)
	return stream, nil
}

// refresh notices a change of the stream's subjects, and a backlog that was purged or has expired. The
// consumer reports a lasting failure.
func (r *Reader) refresh(ctx context.Context, nc *nats.Conn) {
	stream, err := r.findStream(ctx, nc)
	if err != nil || r.Lag() < refreshInterval {
		return
	}
	if durable, err := stream.Consumer(ctx, r.opts.Consumer); err == nil && !hasBacklog(durable.CachedInfo()) {
		r.progress.setOldest(time.Time{})
	}
}

func hasBacklog(info *jetstream.ConsumerInfo) bool {
	return info.NumAckPending > 0 || info.NumPending > 0
}

// begin takes over the progress of earlier readers.
func (r *Reader) begin(source *consumer) {
	r.progress.reach(source.acknowledgedUpTo())
	switch {
	case !hasBacklog(source.info):
		r.progress.setOldest(time.Time{})
	case r.progress.lag() == 0:
		r.progress.setOldest(time.Now())
	}
}

func (r *Reader) newWriter(link Link, info *jetstream.ConsumerInfo) *writer {
	w := &writer{Deps: r.deps, Link: link, duplicates: duplicates{history: r.deps.History()}, burst: 1}
	w.duplicates.suspect(uint64(info.NumAckPending) + ingest.MaxBurst)
	if info.Delivered.Consumer == 0 { // it may replace one that was deleted
		w.duplicates.suspect(info.NumPending)
	}
	return w
}

// apply stores a round's statuses, and then executes its requests.
func (r *Reader) apply(ctx context.Context, w *writer, round []*message) error {
	r.progress.setOldest(round[0].publishedAt)
	statuses := make([]*message, 0, len(round))
	var requests []*message
	for _, m := range round {
		switch {
		case m.isDirect() || r.applied.covers(m.position):
		case m.isRequest():
			requests = append(requests, m)
		default:
			statuses = append(statuses, m)
		}
	}
	if err := w.storeAll(ctx, statuses); err != nil {
		return err
	}
	if err := w.executeAll(ctx, requests); err != nil {
		return err
	}
	if last := round[len(round)-1].position; !r.applied.covers(last) {
		r.applied = last
	}
	r.received.Add(uint64(len(statuses) + len(requests)))
	for _, m := range round {
		if m.rejected != nil {
			r.rejected.Add(1)
		}
	}
	return nil
}
