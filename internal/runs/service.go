package runs

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxStall is shorter than any election, so a node that resumes sooner still leads.
	maxStall = 3 * time.Second
	// requestTimeout limits a request, excluding its long poll.
	requestTimeout = 10 * time.Second
	maxRequests    = 1 << 16
	// logInterval is the shortest time between two warnings of one kind.
	logInterval = time.Minute
)

var (
	errUnavailable = journal.ErrUnavailable
	// errNotOwner means that the request was not executed.
	errNotOwner = status.ErrUnavailable.Withf("no node owns the runs at the moment: retry")
)

// Service serves runs on one node. It is safe for concurrent use.
type Service struct {
	deps  Deps
	opts  Options
	store *journal.Store

	savesManually bool // see ManualSaves; set before the first term

	tasks            lifecycle.Group
	owner            atomic.Pointer[owner] // nil unless this node owns the runs and has recovered them
	latest           atomic.Pointer[owner] // the newest owner, even during recovery
	skipLookupsUntil atomic.Int64          // submitWithoutOwner skips lookups until then, in nanoseconds since startedAt
	counts           counts
	startedAt        time.Time
	slots            chan struct{}       // semaphore for requests in progress
	forwardedReads   *semaphore.Weighted // see maxForwardedReads
	routes           routes
	losses           lossQueue
	strays           strays
	passthrough      passthrough
	bookmarks        *commitQueue[uint64] // those saved, see removeBookmarks

	mu          sync.Mutex // guards the fields below
	remoteCtx   context.Context
	abortRemote context.CancelFunc // aborts requests to an owner that was replaced
	pollsCtx    context.Context
	abortPolls  context.CancelFunc // see AbortLongPolls
}

// New creates a Service without starting it.
func New(deps Deps, o Options) *Service {
	s := &Service{
		deps:      deps,
		startedAt: time.Now(),
		slots:     make(chan struct{}, maxRequests),
		opts:      options.Fill(o, DefaultOptions()),
	}
	s.opts.Queued = cmp.Or(o.Queued, max(defaultQueued, s.opts.Open))
	disk := journal.Disk{Commit: deps.Commit, CommitsStatuses: deps.CommitsStatuses, CheckPurge: deps.CheckPurge}
	s.store = journal.New(deps.Ingest, deps.Reads, deps.State, disk, deps.Logger)
	s.store.UseCutoffs(deps.Cutoffs)
	s.bookmarks = newCommitQueue(s.tasks.Context(), s.store.CommitRuns, s.removeBookmarks)
	s.forwardedReads = semaphore.NewWeighted(maxForwardedReads)
	s.losses.added = make(chan struct{}, 1)
	s.counts.ended = map[status.RunState]uint64{}
	s.remoteCtx, s.abortRemote = context.WithCancel(s.tasks.Context())
	s.pollsCtx, s.abortPolls = context.WithCancel(context.Background())
	return s
}

// Start starts serving. A standalone node first recovers its runs. The subscriptions end when
// the connections close.
func (s *Service) Start(ctx context.Context) error {
	s.attachManualSaves(ctx)
	if _, err := s.deps.State.Subscribe(electedSubject, s.handleElected); err != nil {
		return err
	}
	s.passthrough = passthrough{nc: s.deps.Ingest, store: s.store, strays: &s.strays, inbox: replysubject.Inbox(s.deps.Ingest.NewInbox())}
	s.passthrough.acks = newCommitQueue(context.Background(), s.store.CommitStatuses, s.passthrough.reply) // also after Stop
	if _, err := inproc.Subscribe(s.deps.Ingest, s.passthrough.inbox.All(), "", inproc.Handler{Message: s.passthrough.handleAck}); err != nil {
		return err
	}
	if !s.deps.Clustered {
		s.takeOver()
	}
	s.tasks.Go(s.loop)
	s.tasks.Go(s.deliverLosses)
	return nil
}

// Stop moves the journal into chunks, so that the next owner need not replay it.
// It then moves the watermark, and stops all work.
func (s *Service) Stop(context.Context) error {
	if o := s.owner.Load(); o != nil && o.checkSpace() == nil {
		deadline := time.AfterFunc(maxStall, o.resign)
		defer deadline.Stop()
		_ = o.batcher.rollOver() // after a failure, the next owner reads the journal
		o.marker.move(0, lagPerRecordAtShutdown)
	}
	s.tasks.Stop()
	return nil
}

// LastSequence returns the last sequence of STATUS, after everything that Deps.Ingest has sent.
func (s *Service) LastSequence(ctx context.Context) (uint64, error) {
	return s.store.LastSequence(ctx)
}

// AwaitEarlierWrites returns when STATUS has stored everything that Deps.Ingest has sent.
func (s *Service) AwaitEarlierWrites(ctx context.Context) error {
	_, _, err := s.store.AwaitEarlierWrites(ctx)
	return err
}

// LastHeader is journal.Store.LastHeader.
func (s *Service) LastHeader(ctx context.Context, subject, name string, since time.Time) (string, error) {
	return s.store.LastHeader(ctx, subject, name, since)
}

// OpenRecords returns the records that a backup must read before its snapshot of RUNS.
func (s *Service) OpenRecords(ctx context.Context) ([]snapshot.Message, error) {
	return s.store.OpenRecords(ctx)
}
