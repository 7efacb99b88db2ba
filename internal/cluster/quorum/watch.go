package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// ErrStarted is returned by a second Start, also after Stop.
var ErrStarted = errors.New("the quorum watch was already started; create a new one")

// Options configures a Watcher. Zero values select the defaults.
type Options struct {
	// Interval is how often the leader is polled. Default 500 ms.
	Interval time.Duration
	// LossTimeout is how long the leader may be silent or without a majority before the quorum
	// counts as lost. The default of 4 s is shorter than the acknowledgement timeout of
	// JetStream clients, and longer than a busy machine takes to reply.
	LossTimeout time.Duration
	// OnLost is called when writes become unavailable, with the last time they were known to
	// work. Err already returns the error by then. Optional.
	OnLost func(until time.Time)
	// OnElected is called when the stream has a new leader. It may block briefly. Optional.
	OnElected func()
	// Missing describes the unreachable nodes, as in "b (connection refused); 2 of 3 reachable,
	// 2 needed", or returns "" if there are none. It also reports whether the remaining nodes
	// form a quorum. It is called repeatedly while writes are unavailable, and may take several
	// seconds. Optional.
	Missing func(context.Context) (text string, hasQuorum bool)
	// Logger records the loss and return of the quorum. Default: discard.
	Logger *slog.Logger
}

func (o Options) withDefaults() Options {
	return options.Fill(o, Options{
		Interval:    500 * time.Millisecond,
		LossTimeout: 4 * time.Second,
		OnLost:      func(time.Time) {},
		OnElected:   func() {},
		Missing:     func(context.Context) (string, bool) { return "", true },
		Logger:      slog.New(slog.DiscardHandler),
	})
}

// Watcher monitors the quorum of one stream, which stands for all streams because the same
// servers hold them. It cannot be restarted after Stop. It is safe for concurrent use.
type Watcher struct {
	stream string
	opts   Options

	loss atomic.Pointer[loss] // nil while writes are available

	tasks lifecycle.Group

	nc      *nats.Conn
	inbox   string // replies go to inbox.<request time in Unix nanoseconds>
	replies chan *nats.Msg
	elected chan *nats.Msg
	subs    []*nats.Subscription
}

// New returns a Watcher, which reports no error until it is started.
func New(stream string, opts Options) *Watcher {
	return &Watcher{stream: stream, opts: opts.withDefaults(), replies: make(chan *nats.Msg, 16), elected: make(chan *nats.Msg, 16)}
}

// Start starts polling. nc must be allowed to request the stream's info and to subscribe to its
// election advisories. The cluster must already accept writes.
func (w *Watcher) Start(nc *nats.Conn) error {
	if !w.tasks.Start() {
		return ErrStarted
	}
	w.nc = nc
	w.inbox = nc.NewInbox()
	for subject, to := range map[string]chan *nats.Msg{
		w.inbox + ".*": w.replies,
		"$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED." + w.stream: w.elected,
	} {
		sub, err := nc.ChanSubscribe(subject, to)
		if err != nil {
			return fmt.Errorf("watch the cluster: %w", err)
		}
		w.subs = append(w.subs, sub)
	}
	w.tasks.Go(w.run)
	return nil
}

// Stop stops the Watcher and waits for its goroutines, which exit promptly.
func (w *Watcher) Stop(context.Context) error {
	w.tasks.Stop()
	return nil
}

// Err returns the reason why statuses cannot be stored, or nil if no problem is known or w is
// nil.
func (w *Watcher) Err() error {
	if w == nil {
		return nil
	}
	if l := w.loss.Load(); l != nil {
		return l
	}
	return nil
}

// StreamErr returns the error to report to a writer of the stream. For the watched stream,
// whose publishers wait only a few seconds, it equals Err. Writers to other streams wait for an
// election, so they get an error only if too few nodes are reachable.
func (w *Watcher) StreamErr(stream string) error {
	if w == nil || stream == w.stream {
		return w.Err()
	}
	if l := w.loss.Load(); l != nil && !l.isElection() {
		return l
	}
	return nil
}

// LostFor returns how long writes have been unavailable. It returns 0 if they are available or
// w is nil.
func (w *Watcher) LostFor() time.Duration {
	if w == nil {
		return 0
	}
	if l := w.loss.Load(); l != nil {
		return time.Since(l.since)
	}
	return 0
}

// run polls the leader without waiting for replies. Each reply is dated by the time of its
// request, so late replies are still usable, and a request lost in an election does not delay
// the next.
func (w *Watcher) run() {
	defer func() {
		for _, sub := range w.subs {
			_ = sub.Unsubscribe() // fails when the connection is closed
		}
	}()
	tick := time.NewTicker(w.opts.Interval)
	defer tick.Stop()
	lastOK := time.Now()
	for {
		select {
		case <-tick.C:
			// This fails only while disconnected, when all writes fail too.
			_ = w.nc.PublishRequest("$JS.API.STREAM.INFO."+w.stream, w.inbox+"."+strconv.FormatInt(time.Now().UnixNano(), 10), nil)
		case m := <-w.replies:
			if last := lastQuorumTime(m); last.After(lastOK) {
				lastOK = last
			}
		case <-w.elected:
			w.opts.OnElected()
		case <-w.tasks.Done():
			return
		}
		w.updateState(lastOK, time.Since(lastOK) > w.opts.LossTimeout)
	}
}

// lastQuorumTime returns when the leader last had contact with a majority, according to its
// reply. It returns the zero time if there is no leader.
func lastQuorumTime(m *nats.Msg) time.Time {
	sentAt, err := strconv.ParseInt(m.Subject[strings.LastIndexByte(m.Subject, '.')+1:], 10, 64)
	if err != nil {
		return time.Time{}
	}
	sinceContact, err := parseStreamInfo(m.Data)
	if err != nil {
		return time.Time{}
	}
	return time.Unix(0, sentAt).Add(-sinceContact)
}

// updateState records and reports the start or end of a loss.
func (w *Watcher) updateState(lastOK time.Time, lost bool) {
	l := w.loss.Load()
	switch {
	case lost && l == nil:
		l = &loss{since: lastOK}
		ctx, end := context.WithCancel(w.tasks.Context())
		l.cancel = end
		w.loss.Store(l)
		w.opts.Logger.Warn("writes are unavailable: the cluster is electing a leader or has no quorum", "since", lastOK)
		w.tasks.Go(func() { l.pollMissing(ctx, w.opts) }) // exits when the loss ends
		w.opts.OnLost(lastOK)
	case !lost && l != nil:
		w.loss.Store(nil)
		l.cancel()
		w.opts.Logger.Info("the cluster accepts writes again", "after", lastOK.Sub(l.since).Round(time.Millisecond))
	}
}
