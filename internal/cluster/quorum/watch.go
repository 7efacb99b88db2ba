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

// Options of a Watch. Zero means the default.
type Options struct {
	// Every is how often the leader is asked. Default 500 ms.
	Interval time.Duration
	// After is how long it may be silent, or alone, before it counts as lost. Default 4 s:
	// less than JetStream's clients wait for an acknowledgement, and more than a busy
	// machine needs for an answer.
	LossTimeout time.Duration
	// OnLost hears that nothing is stored any more, and until when it was for certain.
	// Whoever asks Fault is told by then. Default: nobody.
	OnLost func(until time.Time)
	// OnElected hears that the stream has another leader. It may take a moment. Default:
	// nobody.
	OnElected func()
	// Missing says which servers are not there: "b (connection refused); 2 of 3, 2 are
	// needed", or "" for none, and whether those that are there are enough. It is asked again
	// and again while nothing is stored, and may take some seconds. Default: that is not told.
	Missing func(context.Context) (text string, hasQuorum bool)
	// Logger says that it is lost, and that it is back. Default: discard.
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

// Watch watches one stream of a cluster for all of them: the same servers hold them. New
// makes it, Start and Stop are its one life. Safe for concurrent use.
type Watcher struct {
	stream string
	opts   Options

	loss atomic.Pointer[loss] // nil: it stores

	tasks lifecycle.Group

	nc      *nats.Conn
	inbox   string // answers come to inbox.<when it was asked, in Unix nanoseconds>
	replies chan *nats.Msg
	elected chan *nats.Msg
	subs    []*nats.Subscription
}

// New makes a Watch and starts nothing. Who asks it before it is started hears that all
// is stored.
func New(stream string, opts Options) *Watcher {
	return &Watcher{stream: stream, opts: opts.withDefaults(), replies: make(chan *nats.Msg, 16), elected: make(chan *nats.Msg, 16)}
}

// Start begins to watch, and asks on nc, which may ask for the stream's info, and hear of its
// elections. The cluster stores by now.
func (w *Watcher) Start(nc *nats.Conn) error {
	if !w.tasks.Start() {
		return ErrStarted
	}
	w.nc, w.inbox = nc, nc.NewInbox()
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
	w.tasks.Go(w.run) // ends with Stop
	return nil
}

// Stop ends the watch. It returns when its goroutines have ended, within a moment.
func (w *Watcher) Stop(context.Context) error {
	w.tasks.Stop()
	return nil
}

// Fault is nil while statuses are stored, as far as is known; else why they are not. A nil
// Watch has none.
func (w *Watcher) Err() error {
	if w == nil {
		return nil
	}
	if l := w.loss.Load(); l != nil {
		return l
	}
	return nil
}

// FaultOf is what somebody is told who writes to a stream: Fault for the one that is
// watched, whose publishers wait for some seconds only; for others that too few servers are
// there. An election they wait for.
func (w *Watcher) StreamErr(stream string) error {
	if w == nil || stream == w.stream {
		return w.Err()
	}
	if l := w.loss.Load(); l != nil && !l.isElection() {
		return l
	}
	return nil
}

// LostFor is how long nothing has been stored; 0 while it is. A nil Watch loses nothing.
func (w *Watcher) LostFor() time.Duration {
	if w == nil {
		return 0
	}
	if l := w.loss.Load(); l != nil {
		return time.Since(l.since)
	}
	return 0
}

// run asks again and again, and takes each answer for the time of its question: one that
// comes late tells as much, and the first after an election is not waited for.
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
			// It fails while the connection is lost, and so does all else then.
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

// lastGood is when the leader had a majority for the last time, as it says; zero when
// there is none.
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

// tell makes it known when it changes.
func (w *Watcher) updateState(lastOK time.Time, lost bool) {
	l := w.loss.Load()
	switch {
	case lost && l == nil:
		l = &loss{since: lastOK}
		ctx, end := context.WithCancel(w.tasks.Context())
		l.cancel = end
		w.loss.Store(l)
		w.opts.Logger.Warn("writes are unavailable: the cluster is electing a leader or has no quorum", "since", lastOK)
		w.tasks.Go(func() { l.pollMissing(ctx, w.opts) }) // ends with the loss
		w.opts.OnLost(lastOK)
	case !lost && l != nil:
		w.loss.Store(nil)
		l.cancel()
		w.opts.Logger.Info("the cluster accepts writes again", "after", lastOK.Sub(l.since).Round(time.Millisecond))
	}
}
