package loadtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	// setUpConcurrency limits concurrent requests and logins outside the measurement.
	setUpConcurrency = 8
	// replyTimeout is how long an acknowledgement, a reply or the next delivery may take.
	replyTimeout = 15 * time.Second
	// missedStatuses is how many statuses each socket misses in Reconnect.
	missedStatuses = 10
)

// conversation is a conversation that the load test creates and deletes.
type conversation struct {
	directory.Conversation
	created bool // also true if the outcome of the request is unknown
	// The fields below may be read only while nothing is being published.
	sent   int
	failed []int // status numbers that were not acknowledged, ascending
}

// acknowledged returns how many of the statuses in s were acknowledged.
func (c *conversation) acknowledged(s span) int {
	from, _ := slices.BinarySearch(c.failed, s.from)
	to, _ := slices.BinarySearch(c.failed, s.to)
	return max(0, s.to-s.from-(to-from))
}

// span is the half-open range [from, to) of status numbers.
type span struct{ from, to int }

// load holds the state of one load test.
type load struct {
	opts   Options
	target Target
	start  time.Time // timestamps in statuses are relative to this

	conversations []*conversation
	sockets       []*socket

	latencies                                              *latencies
	published, failed, delivered, duplicates, disconnected atomic.Int64
	connected                                              atomic.Bool // at least one socket has logged in
	firstError                                             FirstError
	progressMu                                             sync.Mutex // serializes Options.Progress
}

// Run creates the conversations, applies the load and deletes the conversations, even after an
// error or a cancellation. The report is valid only if measured is true.
func Run(ctx context.Context, target Target, opts Options) (report Report, measured bool, err error) {
	if err := opts.Validate(); err != nil {
		return report, false, err
	}
	l := newLoad(target, opts)
	defer func() { err = errors.Join(err, l.cleanUp(context.WithoutCancel(ctx))) }()
	elapsed, err := l.run(ctx)
	if ctx.Err() != nil { // even if err is nil: some acknowledgements may not have been counted
		return report, false, fmt.Errorf("stopped: %w", context.Cause(ctx))
	}
	if err != nil {
		return report, false, err
	}
	return l.report(elapsed), true, nil
}

// run sets up the load and runs its scenario. It returns the measured time.
func (l *load) run(ctx context.Context) (time.Duration, error) {
	if err := l.setUp(ctx); err != nil {
		return 0, err
	}
	if l.opts.Scenario == Reconnect {
		return l.runReconnect(ctx)
	}
	return l.runSteady(ctx)
}

func newLoad(target Target, opts Options) *load {
	l := &load{opts: opts, target: target, start: time.Now(), latencies: newLatencies()}
	users := target.Users[:min(len(target.Users), opts.Users())]
	for i := range opts.Sockets {
		user := users[i%len(users)]
		if i == 0 || opts.Scenario != Broadcast {
			id := status.ConversationID(fmt.Sprintf("%s%d", opts.Prefix, i))
			l.conversations = append(l.conversations, &conversation{Conversation: directory.Conversation{ID: id, Owner: user.ID}})
		}
		c := l.conversations[len(l.conversations)-1]
		if i < len(users) && user.ID != c.Owner {
			c.Members = append(c.Members, user.ID)
		}
		l.sockets = append(l.sockets, &socket{load: l, user: user, conversation: c})
	}
	return l
}

func (l *load) setUp(ctx context.Context) error {
	err := l.forEach(ctx, "creating conversations", len(l.conversations), setUpConcurrency, func(ctx context.Context, i int) error {
		c := l.conversations[i]
		// The request is not cancelled, so that cleanUp knows whether the conversation exists.
		err := l.target.Create(context.WithoutCancel(ctx), c.Conversation)
		var serverErr *status.Error
		c.created = !errors.As(err, &serverErr) || serverErr.Retryable()
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot create a conversation: %w", err)
	}
	return l.forEach(ctx, "connecting", len(l.sockets), setUpConcurrency, func(_ context.Context, i int) error {
		if err := l.sockets[i].open(false); err != nil {
			return fmt.Errorf("socket %d of %d: %w", i+1, len(l.sockets), err)
		}
		return nil
	})
}

func (l *load) cleanUp(ctx context.Context) error {
	for _, s := range l.sockets {
		s.close()
	}
	err := l.forEach(ctx, "deleting conversations", len(l.conversations), setUpConcurrency, func(_ context.Context, i int) error {
		if !l.conversations[i].created {
			return nil
		}
		return l.delete(ctx, l.conversations[i].ID)
	})
	if err != nil {
		return fmt.Errorf("conversations that begin with %s may be left: %w", l.opts.Prefix, err)
	}
	return nil
}

// delete retries temporary errors, which a server is likely to return right after an overload.
func (l *load) delete(ctx context.Context, id status.ConversationID) error {
	backoff := pause.Backoff{First: 10 * time.Millisecond, Max: 2 * replyTimeout}
	for {
		err := l.target.Delete(ctx, id)
		delay := backoff.Next()
		var serverErr *status.Error
		switch {
		case errors.Is(err, status.ErrUnknownConversation):
			return nil
		case !errors.As(err, &serverErr) || !serverErr.Retryable() || delay > replyTimeout:
			return err
		}
		pause.For(ctx.Done(), delay)
	}
}

// forEach is ForEach with progress reports under the given label.
func (l *load) forEach(ctx context.Context, label string, n, limit int, do func(context.Context, int) error) error {
	var done atomic.Int64
	return ForEach(ctx, n, limit, func(ctx context.Context, i int) error {
		defer func() { l.reportProgress("%s: %d of %d", label, done.Add(1), n) }()
		return do(ctx, i)
	})
}

// runSteady runs the Broadcast or Private scenario.
func (l *load) runSteady(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	statuses := max(1, int(float64(l.opts.Rate)*l.opts.Duration.Seconds()))
	if err := l.publish(ctx, statuses, l.opts.Rate, l.opts.Duration+replyTimeout); err != nil {
		return 0, err
	}
	last, err := l.awaitDeliveries(ctx)
	return max(last.Sub(start), l.opts.Duration), err
}

// runReconnect runs the Reconnect scenario.
func (l *load) runReconnect(ctx context.Context) (time.Duration, error) {
	// A first status gives each socket a position to continue from.
	if err := l.publish(ctx, len(l.conversations), 0, 4*replyTimeout); err != nil {
		return 0, err
	}
	if _, err := l.awaitDeliveries(ctx); err != nil {
		return 0, err
	}
	for _, s := range l.sockets {
		s.close()
	}
	if err := l.publish(ctx, missedStatuses*len(l.conversations), 0, 4*replyTimeout); err != nil {
		return 0, err
	}
	start := time.Now()
	err := l.forEach(ctx, "reconnecting", len(l.sockets), len(l.sockets), func(ctx context.Context, i int) error {
		if err := l.sockets[i].catchUp(ctx); err != nil {
			l.disconnected.Add(1)
			l.firstError.Record(err)
			return nil
		}
		l.latencies.record(time.Since(start))
		return nil
	})
	return time.Since(start), err
}

// awaitDeliveries waits until all statuses are delivered, or none has arrived for replyTimeout.
// It returns the time of the last delivery.
func (l *load) awaitDeliveries(ctx context.Context) (last time.Time, err error) {
	last = time.Now()
	seen := l.delivered.Load()
	for l.missing() > 0 && time.Since(last) < replyTimeout {
		l.reportProgress("waiting for %d deliveries", l.missing())
		if !pause.For(ctx.Done(), 10*time.Millisecond) {
			return last, ctx.Err()
		}
		if now := l.delivered.Load(); now != seen {
			last = time.Now()
			seen = now
		}
	}
	return last, nil
}

func (l *load) missing() (n int64) {
	for _, s := range l.sockets {
		n += int64(s.missing())
	}
	return n
}

func (l *load) report(elapsed time.Duration) Report {
	r := Report{
		Scenario: l.opts.Scenario, Sockets: len(l.sockets), Conversations: len(l.conversations), Seconds: elapsed.Seconds(),
		Published: l.published.Load(), Failed: l.failed.Load(), Delivered: l.delivered.Load(),
		Lost: l.missing(), Duplicates: l.duplicates.Load(), Disconnected: l.disconnected.Load(),
		Latency: l.latencies.percentiles(),
	}
	r.PublishedPerSecond = float64(r.Published) / r.Seconds
	r.DeliveredPerSecond = float64(r.Delivered) / r.Seconds
	if r.Scenario == Reconnect { // the measured time covers only the reconnects
		r.PublishedPerSecond = 0
		r.DeliveredPerSecond = float64(max(0, r.Delivered-int64(r.Sockets))) / r.Seconds
	}
	if err := l.firstError.Err(); err != nil {
		r.FirstError = err.Error()
	}
	return r
}

func (l *load) reportProgress(format string, args ...any) {
	if l.opts.Progress == nil {
		return
	}
	l.progressMu.Lock()
	defer l.progressMu.Unlock()
	l.opts.Progress(fmt.Sprintf(format, args...))
}
