package fanout

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
)

// maxOpenWorkers limits the goroutines per openQueue. Topics that queue up in the meantime
// share their requests to the server and the stream.
const maxOpenWorkers = 4

// openQueue holds the topics that wait to be opened.
type openQueue struct {
	mu      sync.Mutex // guards the fields below
	waiting []pendingOpen
	workers int
}

// pendingOpen is a topic whose NATS subscription has been sent but not yet confirmed.
type pendingOpen struct {
	upstream  *upstream
	priorErr  error // the connection's last error before subscribing
	startedAt time.Time
	resumes   bool // the first subscriber continues from a position
}

// open subscribes, and reads the stream's position once the server has confirmed the
// subscription. This order ensures that no status is lost in between, and that a wildcard
// receives statuses in stream order. Messages that arrive earlier are buffered. open does not
// use the caller's context, because other subscribers wait for the result too.
func (s *upstreamSet) open(f *upstream, resumes bool) {
	if o, ok := s.subscribe(f, resumes); ok {
		s.enqueueOpen(o)
	}
}

// subscribe creates the NATS subscription. On failure it finishes opening with an error.
func (s *upstreamSet) subscribe(f *upstream, resumes bool) (o pendingOpen, ok bool) {
	o = pendingOpen{f, s.nc.LastError(), time.Now(), resumes}
	if f.IsStored() {
		s.checks.addUnverified(f)
	}
	f.openErr = s.subscribeNATS(f)
	s.capacity.releaseReservation()
	if f.openErr != nil {
		close(f.opened)
	}
	return o, f.openErr == nil
}

// enqueueOpen queues the topic to be opened in a batch, and starts a worker if one is
// available.
func (s *upstreamSet) enqueueOpen(o pendingOpen) {
	q := &s.otherOpens
	if o.upstream.IsResumable() {
		q = &s.resumableOpens
	}
	q.mu.Lock()
	q.waiting = append(q.waiting, o)
	startWorker := q.workers < maxOpenWorkers
	if startWorker {
		q.workers++
	}
	q.mu.Unlock()
	work := func() { s.drainOpenQueue(q) }
	if startWorker && !s.tasks.Go(work) {
		work() // the fan-out has stopped, so this fails immediately
	}
}

// drainOpenQueue opens queued topics in batches until the queue is empty.
func (s *upstreamSet) drainOpenQueue(q *openQueue) {
	for {
		q.mu.Lock()
		all := q.waiting[:min(len(q.waiting), maxTopicsPerQuery)]
		q.waiting = q.waiting[len(all):]
		if len(all) == 0 {
			q.waiting = nil
			q.workers--
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		remaining, err := s.openBatchWithRetry(all)
		for _, o := range remaining {
			// Retry individually, because the error may affect only some topics.
			if retry := func() { s.retryOpen(o, err) }; !s.tasks.Go(retry) {
				retry()
			}
		}
	}
}

// openBatchWithRetry opens the topics, retrying while the stream state is unavailable. After
// any other error, it returns that error and the topics that are still unopened.
func (s *upstreamSet) openBatchWithRetry(all []pendingOpen) (remaining []pendingOpen, err error) {
	for failures := 1; ; failures++ {
		all, err = s.openBatch(all)
		switch {
		case !errors.Is(err, errStateUnavailable):
			return all, err
		case s.shared.ShouldGiveUp(all[0].startedAt, failures):
			for _, o := range all {
				o.fail(err)
			}
			return nil, nil
		}
		s.shared.Backoff(s.shared.Context.Done(), failures)
	}
}

// retryOpen retries opening one topic until it succeeds or the retry limits are reached.
func (s *upstreamSet) retryOpen(o pendingOpen, err error) {
	for failures := 1; !s.shared.ShouldGiveUp(o.startedAt, failures); failures++ {
		s.shared.Backoff(s.shared.Context.Done(), failures)
		if _, err = s.openBatch([]pendingOpen{o}); err == nil {
			return
		}
	}
	// Without a subscription nothing arrives, and without positions gaps cannot be detected.
	o.fail(err)
}

// done wakes the callers that wait for the topic to open.
func (o pendingOpen) done() { close(o.upstream.opened) }

func (o pendingOpen) fail(err error) {
	o.upstream.openErr = fmt.Errorf("open %q: %w", o.upstream.key.subject, err)
	o.done()
}

// openBatch waits until the server has confirmed the subscriptions, and then starts the topics.
// After an error it returns the topics that were not started.
func (s *upstreamSet) openBatch(all []pendingOpen) (remaining []pendingOpen, err error) {
	err = natsconn.Flush(s.shared.Context, s.nc, s.opts.RepairTimeout)
	if err != nil {
		return all, fmt.Errorf("%w: %w", errStateUnavailable, err)
	}
	var subjects []string
	for _, o := range all {
		switch err := s.rejectionOf(o.upstream, o.priorErr); {
		case err != nil:
			o.fail(err)
		case !o.upstream.IsResumable():
			o.done()
		default:
			remaining = append(remaining, o)
			subjects = append(subjects, o.upstream.key.subject)
		}
	}
	if len(remaining) == 0 {
		return nil, nil
	}
	state, fresh, err := s.lastState()
	if err != nil {
		return remaining, err
	}
	last, upTo, err := s.positions(state, subjects)
	if err != nil {
		return remaining, err
	}
	// Read the state again: the cache must not cover statuses that retention has removed by
	// now. That is not worth a request for new subscribers of empty subjects, whose cache can
	// begin at upTo. If their epoch is outdated, the next epoch check ends them.
	current := assumedState(state, upTo)
	if fresh && (len(last) > 0 || slices.ContainsFunc(remaining, func(o pendingOpen) bool { return o.resumes })) {
		if current, err = s.rereadState(state); err != nil {
			return remaining, err
		}
	}
	started := make([]*upstream, len(remaining))
	for i, o := range remaining {
		o.upstream.Start(topic.InitialState{State: current, Last: o.upstream.FilterSequences(last), UpTo: upTo})
		o.done()
		started[i] = o.upstream
	}
	s.scheduleInitialChecks(started)
	return nil, nil
}

// subscribeNATS creates the NATS subscription, whose messages go to the topic's shard.
func (s *upstreamSet) subscribeNATS(f *upstream) (err error) {
	f.Route()
	f.natsSub, err = inproc.Subscribe(s.nc, f.key.subject, f.key.queue, inproc.Handler{Message: f.receive})
	if err != nil {
		return fmt.Errorf("subscribe to %q: %w", f.key.subject, err)
	}
	return nil
}
