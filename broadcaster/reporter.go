package broadcaster

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/internal/worker/textbuffer"
	"github.com/statuswire/statuswire/status"
)

// reportTarget is the Run or the Job for which a reporter sends.
type reportTarget interface {
	report(context.Context, apiclient.Status) error
	// storedBytes returns the size of what earlier workers have written to a part.
	storedBytes(ctx context.Context, part string) int
	// logger is for failures to report.
	logger() *slog.Logger
}

// runLogger returns the logger of a reportTarget. A worker that was told to stop expects failures.
func runLogger(c status.ConversationID, run string, isStopped bool) *slog.Logger {
	if isStopped {
		return slog.New(slog.DiscardHandler)
	}
	return slog.With("conversation", c, "run", run)
}

func (p *Publisher) storedBytes(ctx context.Context, c status.ConversationID, began time.Time, run, part string) int {
	state, _ := p.getRun(ctx, c, began, run) // the server's limit still applies
	return len(state.Parts[part])
}

// reporter sends in the background what the work does not wait for, such as progress.
type reporter struct {
	ctx      context.Context // of send
	abort    context.CancelFunc
	send     func(context.Context) // sends all that is pending; calls do not overlap
	schedule textbuffer.Schedule   // of the calls, except for a flush

	turn      chan struct{} // held during send
	scheduled atomic.Bool
	lastSent  atomic.Pointer[time.Time]
}

func newReporter(ctx context.Context, schedule textbuffer.Schedule, send func(context.Context)) *reporter {
	r := &reporter{send: send, schedule: schedule, turn: make(chan struct{}, 1)}
	r.ctx, r.abort = context.WithCancel(ctx)
	return r
}

// spacedBy returns the schedule with a pause after each call.
func spacedBy(pause time.Duration) textbuffer.Schedule {
	return func(last time.Time) time.Time { return last.Add(pause) }
}

// changed schedules a call of send.
func (r *reporter) changed() {
	if r.ctx.Err() != nil {
		return
	}
	if wasScheduled := r.scheduled.Swap(true); wasScheduled {
		return
	}
	var delay time.Duration
	if last := r.lastSent.Load(); last != nil {
		delay = time.Until(r.schedule(*last))
	}
	time.AfterFunc(delay, r.sendNow)
}

func (r *reporter) sendNow() {
	r.turn <- struct{}{}
	defer func() { <-r.turn }()
	if r.ctx.Err() == nil && r.scheduled.Load() {
		r.lastSent.Store(new(time.Now()))
		r.scheduled.Store(false)
		r.send(r.ctx)
	}
}

func (r *reporter) isIdle() bool { return !r.scheduled.Load() && len(r.turn) == 0 }

// flush returns when the changes so far are sent, or ctx ends.
func (r *reporter) flush(ctx context.Context) {
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		r.sendNow()
	}()
	select {
	case <-sent:
	case <-ctx.Done():
	}
}

// close gives up what is pending. send is not running or called afterwards.
func (r *reporter) close() {
	r.abort()
	r.sendNow() // only waits for its turn
}
