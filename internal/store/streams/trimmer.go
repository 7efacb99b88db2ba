package streams

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
)

// The Trimmer keeps one conversation from pushing the others out of STATUS. See ADR 0068.
//
//	sampler ─▶ ledger ─▶ shares ─▶ remover: a mark for readers, then the deletions
//	              └──── written faster than removed ─▶ IsBehind ─▶ heavy publishers wait
//
// It runs on the stream's leader, and does nothing while less than half of the limit is used.

const (
	statusStream = "STATUS"

	// idleInterval and busyInterval are the pauses between two looks at the stream.
	idleInterval = 100 * time.Millisecond
	busyInterval = 5 * time.Millisecond
	// failureInterval is the least time between two attempts that fail.
	failureInterval = time.Second
	// warningInterval limits each kind of warning.
	warningInterval = 10 * time.Minute
	// turnBytes is about the most that the intake stores between two calls of IsBehind.
	turnBytes      = 64 << 10
	unlimitedTurns = 1 << 62
)

// TrimmerOptions are all required.
type TrimmerOptions struct {
	// MaxBytes is this node's retention.max_bytes. The cluster's may be higher.
	MaxBytes int64
	// LedStore returns this node's copy of STATUS while the node leads that stream, and otherwise nil.
	LedStore func() server.StreamStore
	// ConnectManager opens a connection that may update STATUS and delete its messages, and ConnectReader
	// one that may get them from the leader.
	ConnectManager, ConnectReader func() (*nats.Conn, error)
	// OnBehind is called every few milliseconds while IsBehind is true, and once with false after that, to tell
	// the other nodes.
	OnBehind func(isBehind bool)
	// OnTurns is called whenever this node may have stored a tenth of the headroom. It must reach
	// CountRemoteTurns on the other nodes, and must not block.
	OnTurns func()
	Logger  *slog.Logger
}

// Trimmer is safe for concurrent use.
type Trimmer struct {
	opts  TrimmerOptions
	tasks lifecycle.Group
	wake  chan struct{}

	isBehind        atomic.Bool
	isLeading       atomic.Bool
	holdsOthers     atomic.Bool  // the last call of OnBehind had true
	turns           atomic.Int64 // calls of IsBehind
	turnsLeft       atomic.Int64 // calls of IsBehind until the Trimmer must have looked at the stream again
	oldest, trimmed atomic.Uint64

	failureLoggedAt, limitLoggedAt time.Time // used only by run
}

// StartTrimmer starts a Trimmer.
func StartTrimmer(opts TrimmerOptions) *Trimmer {
	t := &Trimmer{opts: opts, wake: make(chan struct{}, 1)}
	t.allowTurns(0)
	t.tasks.Go(func() { t.run(t.tasks.Context()) })
	return t
}

// Stop returns when the Trimmer's goroutines have ended. The next leader finishes its cuts.
func (t *Trimmer) Stop() { t.tasks.Stop() }

// Removed counts the statuses that retention.max_bytes has removed, and those that were trimmed, while this node
// led the stream.
func (t *Trimmer) Removed() (oldest, trimmed uint64) { return t.oldest.Load(), t.trimmed.Load() }

// IsBehind reports whether heavy publishers must wait. The intake calls it as it stores statuses, which makes the
// Trimmer look at the stream in time, however fast that fills. It does not block.
func (t *Trimmer) IsBehind() bool {
	if t.turns.Add(1)%turnsPerLook(t.opts.MaxBytes) == 0 {
		t.opts.OnTurns()
	}
	return t.spend(1)
}

// CountRemoteTurns takes another node's OnTurns. It does not block.
func (t *Trimmer) CountRemoteTurns() {
	if t.spend(turnsPerLook(t.opts.MaxBytes)) && t.isLeading.Load() {
		t.holdOthers(true)
	}
}

func (t *Trimmer) holdOthers(isBehind bool) {
	if wasBehind := t.holdsOthers.Swap(isBehind); wasBehind || isBehind {
		t.opts.OnBehind(isBehind)
	}
}

// spend reports whether the Trimmer is behind with its deletions, or with its looks at the stream.
func (t *Trimmer) spend(turns int64) (isBehind bool) {
	left := t.turnsLeft.Add(-turns)
	if left <= 0 {
		pause.Wake(t.wake)
	}
	return t.isBehind.Load() || left < -turnsPerLook(t.opts.MaxBytes)
}

// turnsPerLook lets a flood take a tenth of the headroom between two looks.
func turnsPerLook(limit int64) int64 { return max(2, budget(limit).headroom()/10/turnBytes) }

func (t *Trimmer) allowTurns(freeBytes int64) {
	t.turnsLeft.Store(max(turnsPerLook(t.opts.MaxBytes), freeBytes/4/turnBytes))
}

func (t *Trimmer) run(ctx context.Context) {
	for isDone := false; !isDone; isDone = !t.sleep(idleInterval) {
		store := t.opts.LedStore()
		t.isLeading.Store(store != nil)
		if store == nil {
			t.allowTurns(0) // this node can be elected at any moment, with a store that is nearly full
			continue
		}
		var state server.StreamState
		store.FastState(&state)
		if !history.IsFilling(state.Bytes, t.opts.MaxBytes) {
			t.allowTurns(t.opts.MaxBytes - int64(state.Bytes))
			t.holdOthers(false)
			continue
		}
		began := time.Now()
		err := t.watch(ctx, store)
		t.isBehind.Store(false)
		if err != nil && ctx.Err() == nil && t.opts.LedStore() == store {
			if isWarningDue(&t.failureLoggedAt) {
				t.opts.Logger.Warn("cannot trim large conversations, so the oldest statuses go first; retrying", "error", err)
			}
			t.turnsLeft.Store(unlimitedTurns)
			pause.For(ctx.Done(), failureInterval-time.Since(began))
		}
	}
	t.turnsLeft.Store(unlimitedTurns)
}

// sleep returns false if the Trimmer has stopped.
func (t *Trimmer) sleep(interval time.Duration) bool {
	timer := time.NewTimer(time.Until(time.Now().Truncate(interval).Add(interval))) // wakes with the server's other timers
	defer timer.Stop()
	select {
	case <-t.wake:
	case <-timer.C:
	case <-t.tasks.Done():
		return false
	}
	return true
}

// isWarningDue reports whether a warning may be logged again, and notes that it is.
func isWarningDue(last *time.Time) bool {
	if time.Since(*last) < warningInterval {
		return false
	}
	*last = time.Now()
	return true
}
