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
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// Presence is notified when a connection gets its first subscription in a conversation or loses
// its last. Its methods must not block.
type Presence interface {
	Join(c status.ConversationID, u status.UserID, connection uint64)
	Leave(c status.ConversationID, u status.UserID, connection uint64)
}

// Deps holds the components that sessions depend on.
type Deps struct {
	Access *access.Access
	Fanout *fanout.Fanout
	Relay  *relay.Relay
	// Latest serves latest feeds. If it is nil, they are rejected.
	Latest *latest.Hub
	// Checkpoints stores resume positions. If it is nil, no connection is resumable.
	Checkpoints *checkpoint.Store
	// RunScope returns the scope of a grant that is limited to one run. If it is nil, the scope lists no steps.
	RunScope func(ctx context.Context, c status.ConversationID, run string) (*runscope.Scope, error)
	// Presence, Audit and Metrics are optional.
	Presence Presence
	Audit    *audit.Recorder
	Metrics  *metrics.Metrics
	// Changed is called for each subscription change that other nodes should count too. It must
	// not block.
	Changed func(status.UserID)
}

// Options holds the settings of a Hub. All are required except Node and CloseSpread.
type Options struct {
	Node          string        // node name used in session ids
	Limits        limit.Options // per connection and user; a grant may override them
	MaxQueueBytes int           // send queue limit per session
	WriteTimeout  time.Duration // timeout for one write from the send queue
	MaxRequests   int           // pending requests per session
	MaxLatest     int           // conversations in a latest feed
	SettleTimeout time.Duration // time to deliver earlier statuses after access is lost
	AckInterval   time.Duration // between acknowledgement requests to resumable clients
	CloseSpread   time.Duration // period over which Stop spreads its closes
	Logger        *slog.Logger
}

// Hub holds the state shared by all sessions of a node. It is safe for concurrent use.
type Hub struct {
	deps Deps
	opts Options

	changes          *limit.Changes                  // subscription changes of each user
	ackScheduler     *pause.Stagger[*Session]        // schedules acknowledgement requests for resumable sessions
	refreshScheduler *pause.Stagger[*Session]        // advances the positions of the idle ones
	recheckScheduler *pause.Stagger[*Session]        // confirms the access of sessions with a gate
	historyAllowance *limit.Allowance[status.UserID] // for the replays of sessions with a history

	mu       sync.Mutex // guards the fields below
	sessions map[*Session]struct{}
	stopping bool

	ctx     context.Context // canceled when Stop gives up waiting
	cancel  context.CancelFunc
	running sync.WaitGroup // session goroutines and their background work

	settling   atomic.Int64 // the sum of Session.settling
	lastID     atomic.Uint64
	slowCloses atomic.Uint64
	dropped    atomic.Uint64
	resumed    atomic.Uint64
}

// Stats holds a hub's current gauges and its totals since creation.
type Stats struct {
	Sessions    int    // open connections
	SlowCloses  uint64 // connections closed for reading too slowly
	Shed        uint64 // low-priority statuses dropped for slow clients
	QueuedBytes int    // bytes buffered for slow clients
	Resumed     uint64 // subscriptions resumed from an earlier connection
}

// NewHub creates a hub without starting it.
func NewHub(deps Deps, opts Options) *Hub {
	h := &Hub{
		deps: deps, opts: opts, sessions: map[*Session]struct{}{},
		changes: limit.NewChanges(), ackScheduler: pause.NewStagger(opts.AckInterval, (*Session).requestAck),
		refreshScheduler: pause.NewStagger(refreshPollInterval, (*Session).refreshIfIdle),
		recheckScheduler: pause.NewStagger(directory.IdleInterval, (*Session).recheckSubscriptions),
		historyAllowance: limit.NewAllowance[status.UserID](limit.ByteRate{
			Peak:   streampos.PeakBytesPerSecond,
			AtOnce: streampos.AtOnceBytes,
			Steady: streampos.SteadyBytesPerSecond,
			Burst:  streampos.BurstBytes,
		}),
	}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	return h
}

// Start starts the periodic work, such as acknowledgement requests.
func (h *Hub) Start() {
	h.running.Go(h.ackScheduler.Run)
	h.running.Go(h.refreshScheduler.Run)
	h.running.Go(h.recheckScheduler.Run)
}

// Stop rejects new sessions and closes the open ones, spread over Options.CloseSpread. It
// returns when all have ended or ctx ends. It is safe to call twice, or without Start.
func (h *Hub) Stop(ctx context.Context) error {
	h.mu.Lock()
	h.stopping = true
	h.mu.Unlock()
	open := h.allSessions()
	h.closeGradually(ctx, open)
	h.ackScheduler.Stop()
	h.refreshScheduler.Stop()
	h.recheckScheduler.Stop()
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

// closeGradually closes the sessions in batches over Options.CloseSpread.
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

// Serve runs the session in a new goroutine, so that the HTTP server's goroutine and buffers
// can be freed. It returns false if the hub is stopping; the caller must then clean up.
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
func (h *Hub) register(s *Session) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.stopping {
		return false
	}
	h.sessions[s] = struct{}{}
	h.running.Add(1)
	return true
}

func (h *Hub) remove(s *Session) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.sessions, s)
}

// allSessions returns a snapshot of the open sessions.
func (h *Hub) allSessions() []*Session {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.sessions))
}

// IsStopping reports whether Stop has been called.
func (h *Hub) IsStopping() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.stopping
}

// Stats returns the current statistics.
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
