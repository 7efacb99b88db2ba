package clientconn

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/stagger"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// Presence hears who has a subscription in which conversation. It does not wait.
type Presence interface {
	Join(c status.ConversationID, u status.UserID, connection uint64)
	Leave(c status.ConversationID, u status.UserID, connection uint64)
}

// Deps are the parts that browsers work with.
type Deps struct {
	Access *access.Access
	Fanout *fanout.Fanout
	Relay  *relay.Relay
	// Latest may be nil: then latest feeds are refused.
	Latest *latest.Hub
	// Marks may be nil: then no connection is resumable.
	Checkpoints *checkpoint.Store
	// Presence, Audit and Metrics may be nil: then nobody hears.
	Presence Presence
	Audit    *audit.Recorder
	Metrics  *metrics.Metrics
	// Changed hears of subscription changes that count on all nodes. It does not wait.
	Changed func(status.UserID)
}

// Options are the settings of a Hub. All are required, but for Node and CloseSpread.
type Options struct {
	Node          string        // names this node in the ids of sessions
	Limits        limit.Options // of a connection and a user; a grant may say otherwise
	MaxQueueBytes int           // that wait for a browser
	WriteTimeout  time.Duration // longest time that one write of these may take
	MaxRequests   int           // of a browser that wait for an answer
	MaxLatest     int           // conversations in a latest feed
	SettleTimeout time.Duration // for one whose access has ended to get what was stored before
	AckInterval   time.Duration // between two rounds of asking what a resumable browser has
	CloseSpread   time.Duration // over which Stop spreads its closes
	Logger        *slog.Logger
}

// Hub is what the browsers of a node share. Safe for concurrent use.
type Hub struct {
	deps Deps
	opts Options

	changes      *limit.Changes               // subscription changes of each user
	ackScheduler *stagger.Scheduler[*Session] // of those that are resumable

	mu       sync.Mutex // guards what follows
	sessions map[*Session]struct{}
	stopping bool

	ctx     context.Context // ends when Stop gives up waiting
	cancel  context.CancelFunc
	running sync.WaitGroup // one for each browser, and what they leave behind

	lastID     atomic.Uint64
	slowCloses atomic.Uint64
	dropped    atomic.Uint64
	resumed    atomic.Uint64
}

// Stats counts what a hub holds now, and what it did since it was made.
type Stats struct {
	Sessions    int    // connections that are open
	SlowCloses  uint64 // of them closed because they read too slowly
	Shed        uint64 // statuses of low priority left out because a browser was slow
	QueuedBytes int    // bytes that wait for slow browsers
	Resumed     uint64 // subscriptions that went on where an earlier connection was
}

// NewHub makes a hub. It starts nothing.
func NewHub(deps Deps, opts Options) *Hub {
	h := &Hub{
		deps: deps, opts: opts, sessions: map[*Session]struct{}{},
		changes: limit.NewChanges(), ackScheduler: stagger.New(opts.AckInterval, (*Session).requestAck),
	}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// Start begins to ask for receipts.
func (h *Hub) Start() { h.running.Go(h.ackScheduler.Run) }

// Stop refuses new browsers, closes the open ones over Options.CloseSpread, and
// returns when all have ended or ctx has. Stopping twice, or without Start, is fine.
func (h *Hub) Stop(ctx context.Context) error {
	h.mu.Lock()
	h.stopping = true
	h.mu.Unlock()
	open := h.allSessions()
	h.closeGradually(ctx, open)
	h.ackScheduler.Stop()
	defer h.cancel()
	done := make(chan struct{})
	go func() { h.running.Wait(); close(done) }()
	select {
	case <-done:
		return nil
	case <-ctx.Done():
	}
	err := fmt.Errorf("%d clients are still connected: %w", h.Stats().Sessions, ctx.Err())
	for _, s := range open {
		s.abort()
	}
	h.cancel()
	<-done
	return err
}

// closeSpread tells every browser to go, a few at a time.
func (h *Hub) closeGradually(ctx context.Context, open []*Session) {
	const steps = 20
	pause := h.opts.CloseSpread / steps
	for i, s := range open {
		s.Close(clienterr.CloseStopping())
		if i%(len(open)/steps+1) != 0 || i == len(open)-1 {
			continue
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			pause = 0
		}
	}
}

// Serve has the browser live, in a goroutine of its own, until it ends: so the HTTP
// server's, with its stack and buffers, is gone meanwhile. It is false, and the browser
// is the caller's still, when the hub is not serving.
func (h *Hub) Serve(s *Session) bool {
	if !h.register(s) {
		return false
	}
	go func() { // ends with the session
		defer h.running.Done()
		s.serve()
	}()
	return true
}

// register adds a session to the hub and to h.running, unless the hub is stopping.
func (h *Hub) register(b *Session) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopping {
		return false
	}
	h.sessions[b] = struct{}{}
	h.running.Add(1)
	return true
}

func (h *Hub) remove(s *Session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.sessions, s)
}

// all returns the browsers of now.
func (h *Hub) allSessions() []*Session {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.sessions))
}

// IsStopping is true once Stop has begun.
func (h *Hub) IsStopping() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.stopping
}

// Stats returns the counts of now.
func (h *Hub) Stats() Stats {
	h.mu.Lock()
	defer h.mu.Unlock()
	st := Stats{
		Sessions: len(h.sessions), SlowCloses: h.slowCloses.Load(), Shed: h.dropped.Load(), Resumed: h.resumed.Load(),
	}
	for s := range h.sessions {
		st.QueuedBytes += s.out.Backlog()
	}
	return st
}
