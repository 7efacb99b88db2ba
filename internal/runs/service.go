// Package runs keeps the state and text of runs. The node that leads the stream STATUS owns all
// runs; other nodes pass their requests and statuses to it, which gives each run one order.
//
//	delta ─▶ owner ─▶ STATUS ─▶ RUNS (journal) ─▶ acknowledgement
//	event ─▶ owner ─▶ RUNS (pending) ─▶ STATUS ─▶ RUNS
//
// An owner that cannot tell whether a write succeeded discards its memory and recovers from the
// two streams, as it does after a restart or an election. See ADR 0031.
package runs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/semaphore"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Subjects between nodes.
const (
	StatusSubject   = "runs.status"   // account STATUS: statuses for the owner
	requestSubject  = "runs.request"  // account STATE
	extendedSubject = "runs.extended" // account STATE: requests that release db59649 cannot execute
	electedSubject  = "runs.elected"  // account STATE: there is a new owner
	lostSubject     = "runs.lost"     // account STATE: a delta that another node has dropped
	resetSubject    = "runs.reset"    // account STATE: the streams were replaced
)

const (
	tickInterval = 100 * time.Millisecond
	// maxStall is shorter than any election, so a node that resumes sooner still leads.
	maxStall = 3 * time.Second
	// requestTimeout limits a request, excluding its long poll.
	requestTimeout = 10 * time.Second
	maxRequests    = 1 << 16
)

// Options are the limits. Zero means the default.
type Options struct {
	Open         int   // open runs per conversation; default 100
	Parts        int   // per run; default 256
	Questions    int   // per run; default 64
	TextBytes    int   // per run; default 4 MiB
	StorageBytes int64 // of all runs (see quota.go); default 1 GiB
	// MaxAge is how long a run is kept after its end. Default: as long as STATUS keeps statuses.
	MaxAge time.Duration
}

// DefaultOptions returns the default limits.
func DefaultOptions() Options {
	return Options{Open: 100, Parts: 256, Questions: 64, TextBytes: 4 << 20, StorageBytes: 1 << 30}
}

// Deps holds the dependencies of a Service. They are required unless noted otherwise.
type Deps struct {
	// Ingest is the broadcaster's connection, so that all statuses keep their order. Reads is
	// another one with the same permissions, and State is in account STATE.
	Ingest, Reads, State *nats.Conn
	Clustered            bool
	// IsLeader reports whether this node leads STATUS, and HasOwner whether any node subscribes
	// to StatusSubject.
	IsLeader, HasOwner func() bool
	// OnSequence, if set, is called with the sequence of a status before it is acknowledged.
	OnSequence func(uint64)
	// CheckWritable returns an error if STATUS cannot accept writes. It must not block.
	CheckWritable func() error
	// Disruption reports whether a server-side problem may be blocking heartbeats, and when all
	// other nodes were last known to be connected. That time is zero without other nodes.
	Disruption func() (disrupted bool, contact time.Time)
	// MayPublish reports whether a key that has published to the category used may also publish
	// to other. If key is empty, that must be true for every such key. It must not block.
	MayPublish func(key string, c status.ConversationID, used, other status.Category) bool
	// ReaderOf returns Sender.Reader for a NATS request.
	ReaderOf func(*nats.Msg) string
	// Authorize returns an error if the sender may not write to the conversation now. The owner
	// calls it just before it stores the event of a request, and before each retry of that
	// write.
	Authorize func(context.Context, status.ConversationID, Sender) *status.Error
	// Exists, if set, reports whether a conversation exists now, bypassing caches.
	Exists func(context.Context, status.ConversationID) (bool, error)
	// Publishers returns Sender.PossibleKeys for a NATS request that arrives now. It may be nil.
	Publishers func(status.ConversationID, status.Category) []credential.Key
	// OnEvent, if set, is called on the owner for each event, after it is stored and before it is
	// published. It may be repeated after a crash. An error ends the owner's term, and the next
	// owner calls it again.
	OnEvent func(context.Context, Event) error
	// OnRejected, if set, is called for a NATS status that is rejected after Submit has taken it.
	// It must not block.
	OnRejected func(ingest.Rejection)
	Audit      func(audit.Event)
	Logger     *slog.Logger
}

// Service serves runs on one node. It is safe for concurrent use.
type Service struct {
	deps Deps
	opts Options

	tasks            lifecycle.Group
	owner            atomic.Pointer[owner] // nil unless this node owns the runs and has recovered them
	latest           atomic.Pointer[owner] // the newest owner, even during recovery
	skipLookupsUntil atomic.Int64          // submitWithoutOwner skips lookups until then, in nanoseconds since startedAt
	hadOwner         atomic.Bool           // some node has owned the runs
	counts           counts
	startedAt        time.Time
	slots            chan struct{}       // semaphore for requests in progress
	forwardedReads   *semaphore.Weighted // see maxForwardedReads
	routes           routes
	losses           lossQueue
	relayInbox       string // subject prefix for the acknowledgements of storeAndRelay

	mu      sync.Mutex // guards the fields below
	term    context.Context
	endTerm context.CancelFunc // aborts requests to an owner that was replaced
}

// New creates a Service without starting it.
func New(deps Deps, o Options) *Service {
	s := &Service{deps: deps, startedAt: time.Now(), slots: make(chan struct{}, maxRequests), opts: options.Fill(o, DefaultOptions())}
	s.forwardedReads = semaphore.NewWeighted(maxForwardedReads)
	s.counts.ended = map[status.RunState]uint64{}
	s.term, s.endTerm = context.WithCancel(s.tasks.Context())
	return s
}

// Start starts serving. A standalone node first recovers its runs. The subscriptions end when
// the connections close.
func (s *Service) Start(context.Context) error {
	if _, err := s.deps.State.Subscribe(electedSubject, s.handleElected); err != nil {
		return err
	}
	s.relayInbox = s.deps.Ingest.NewInbox() + "."
	if _, err := inproc.Subscribe(s.deps.Ingest, s.relayInbox+"*", "", inproc.Handler{Message: s.relay}); err != nil {
		return err
	}
	if !s.deps.Clustered {
		s.takeOver()
	}
	s.tasks.Go(s.loop)
	s.tasks.Go(s.deliverLosses)
	return nil
}

// Stop moves the journal into chunks, because a successor of release db59649 cannot read it,
// and stops all work.
func (s *Service) Stop(context.Context) error {
	if o := s.owner.Load(); o != nil {
		defer time.AfterFunc(maxStall, o.resign).Stop()
		_ = o.checkpoint() // after a failure, the next owner reads the journal
	}
	s.tasks.Stop()
	return nil
}

// Reload makes the owner read the streams again, after they were replaced. It returns when the
// owner, on whichever node, has discarded its memory or failed to reply.
func (s *Service) Reload() {
	if o := s.latest.Load(); o != nil {
		o.resign()
	}
	if s.deps.Clustered {
		_, _ = s.deps.State.Request(resetSubject, nil, maxStall) // a stalled owner resigns by itself
	}
}

func (s *Service) handleElected(*nats.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endTerm()
	s.term, s.endTerm = context.WithCancel(s.tasks.Context())
}

func (s *Service) loop() {
	for pause.For(s.tasks.Done(), tickInterval) {
		o := s.owner.Load()
		if o == nil {
			if s.deps.Clustered && !s.hadOwner.Load() && s.deps.HasOwner() {
				s.hadOwner.Store(true)
			}
			if s.deps.IsLeader() {
				s.takeOver()
			}
			continue
		}
		if !o.active() {
			s.owner.Store(nil)
			o.close()
			continue
		}
		o.lastTick.Store(int64(time.Since(s.startedAt)))
		o.tick()
	}
	if o := s.owner.Swap(nil); o != nil {
		o.close()
	}
}

func (s *Service) takeOver() {
	o := newOwner(s)
	err := o.recover(s.latest.Swap(o) == nil)
	if err == nil {
		o.lastTick.Store(int64(time.Since(s.startedAt)))
		s.owner.Store(o)
		s.hadOwner.Store(true)
		if s.deps.Clustered {
			err = errors.Join(o.subscribe(s.deps.State, extendedSubject, o.serve), o.subscribe(s.deps.State, requestSubject, o.serve))
		}
	}
	if err == nil {
		return
	}
	s.owner.Store(nil)
	o.fail(err)
	o.close()
	pause.For(s.tasks.Done(), 5*tickInterval)
}

var (
	errUnavailable = status.ErrUnavailable.Withf("runs are not available at the moment: retry, and publish with the same id")
	// errNotOwner means that the request was not executed.
	errNotOwner = status.ErrUnavailable.Withf("no node owns the runs at the moment: retry")
)

// Do executes a status.RunRequest. The caller has checked access to the conversation. An
// operator's list without a conversation covers all of them.
func (s *Service) Do(ctx context.Context, c status.ConversationID, sender Sender, body []byte) ([]byte, *status.Error) {
	request, statusErr := parseRequest(body, sender)
	if statusErr != nil {
		return nil, statusErr
	}
	if request.User != "" {
		return s.doForUser(ctx, c, sender.Key, request)
	}
	var digest string
	request.Text, digest = shorten.Question(request.Text)
	return s.do(ctx, call{Conversation: c, Sender: sender, Request: request, TextDigest: digest})
}

// End executes an operator's end request, which applies to whichever attempt is current.
func (s *Service) End(ctx context.Context, c status.ConversationID, body []byte) ([]byte, *status.Error) {
	request, statusErr := parseRequest(body, Sender{Role: RoleService})
	if statusErr != nil {
		return nil, statusErr
	}
	request.Op = runop.End
	return s.do(ctx, call{Conversation: c, Sender: Sender{Role: RoleOperator}, Request: request})
}

// Request is Do for a service's NATS request. It returns at once and calls reply later.
func (s *Service) Request(c status.ConversationID, body []byte, reply func([]byte)) {
	s.RequestMsg(c, &nats.Msg{Data: body}, reply)
}

// RequestMsg is like Request, but takes the whole message, which identifies the recipient of
// the reply.
func (s *Service) RequestMsg(c status.ConversationID, m *nats.Msg, reply func([]byte)) {
	body, sender := bytes.Clone(m.Data), Sender{Role: RoleService, Reader: s.deps.ReaderOf(m)}
	if s.deps.Publishers != nil {
		sender.PossibleKeys = s.deps.Publishers(c, status.RunRequests)
	}
	s.spawn(reply, func() ([]byte, *status.Error) { return s.Do(s.tasks.Context(), c, sender, body) })
}

func (s *Service) spawn(reply func([]byte), work func() ([]byte, *status.Error)) {
	select {
	case s.slots <- struct{}{}:
	default:
		reply(status.ErrOverloaded.Withf("too many run requests at the moment: retry").Response())
		return
	}
	go func() { // exits on the request's timeout, or on Stop
		defer func() { <-s.slots }()
		data, statusErr := work()
		if statusErr != nil {
			data = statusErr.Response()
		}
		reply(data)
	}()
}

// LastSequence returns the last sequence of STATUS, after everything that Deps.Ingest has sent.
func (s *Service) LastSequence(ctx context.Context) (uint64, error) {
	return barrier(ctx, s.deps.Ingest, status.IngestSubject("_", "_"))
}

// Delete removes the runs of a deleted conversation, unless another has its id by now.
func (s *Service) Delete(ctx context.Context, c status.ConversationID) error {
	if s.deps.Clustered && !s.deps.HasOwner() { // the leader may be a version without runs
		if reused, err := s.isReused(ctx, c); err != nil || reused {
			return err
		}
		// An owner that appears later subscribes before it reads the records.
		if err := purge(ctx, s.deps.State, subjectsOf(c, "*")); err != nil || !s.deps.HasOwner() {
			return err
		}
	}
	if _, statusErr := s.do(ctx, call{Conversation: c, Sender: Sender{Role: roleAdmin}}); statusErr != nil {
		return statusErr
	}
	return nil
}

func (s *Service) do(ctx context.Context, c call) ([]byte, *status.Error) {
	wait, _ := parseWait(c.Request.Wait)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+wait)
	defer cancel()
	if op := c.Request.Op; op == runop.Start || op == runop.End {
		if statusErr := s.flushLosses(ctx, runKey{c.Conversation, c.Request.Run}); statusErr != nil {
			return nil, statusErr
		}
	}
	for forward := s.remote; ; forward = s.retryRemote {
		data, statusErr := s.local(ctx, c)
		if statusErr == errNotOwner && s.deps.Clustered {
			data, statusErr = forward(ctx, c)
		}
		if statusErr != errNotOwner || s.tasks.Context().Err() != nil || !pause.For(ctx.Done(), tickInterval/2) {
			if statusErr == errNotOwner && c.subject() == extendedSubject {
				statusErr = statusErr.Withf("%s; during an upgrade, this request needs an upgraded owner", statusErr.Description)
			}
			return data, statusErr
		}
	}
}

func (s *Service) local(ctx context.Context, c call) ([]byte, *status.Error) {
	o := s.owner.Load()
	if o == nil || !o.active() {
		return nil, errNotOwner
	}
	reply, err := o.execute(ctx, c)
	var data []byte
	if err == nil {
		data, err = strictjson.Encode(reply)
	}
	var statusErr *status.Error
	if err != nil && (!errors.As(err, &statusErr) || statusErr.ErrCode < 20000) { // lower codes are JetStream's
		statusErr = errUnavailable
	}
	if statusErr == errUnavailable && o.ctx.Err() != nil && c.has(runop.Reads) && c.Request.Wait == "" {
		statusErr = errNotOwner // the next owner can repeat it
	}
	return data, statusErr
}

func (s *Service) remote(ctx context.Context, c call) ([]byte, *status.Error) {
	if r := c.Request; r.Op == runop.Get && r.Wait == "" && (r.Parts == nil || *r.Parts) {
		if s.forwardedReads.Acquire(ctx, 1) != nil {
			return nil, errUnavailable
		}
		defer s.forwardedReads.Release(1)
	}
	s.mu.Lock()
	term := s.term
	s.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(term, cancel)()
	body, err := strictjson.Encode(c)
	if err != nil {
		return nil, errUnavailable
	}
	m, err := s.deps.State.RequestWithContext(ctx, c.subject(), body)
	if errors.Is(err, nats.ErrNoResponders) {
		return nil, errNotOwner
	}
	if err != nil {
		return nil, errUnavailable
	}
	statusErr := status.ErrorOf(m.Data)
	if statusErr != nil && *statusErr == *errNotOwner {
		statusErr = errNotOwner
	}
	return m.Data, statusErr
}

// serve executes another node's request.
func (o *owner) serve(m *nats.Msg) {
	if !o.isLeader() { // a successor gets it too, or aborts it when it is elected
		return
	}
	o.spawn(func(data []byte) { _ = m.Respond(data) }, func() ([]byte, *status.Error) {
		var c call
		if err := json.Unmarshal(m.Data, &c); err != nil {
			return nil, errUnavailable
		}
		return o.local(o.Service.tasks.Context(), c)
	})
}
