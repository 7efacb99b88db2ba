package fanout

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
)

// When many topics are opened at once the server and the stream are asked for those
// together that wait meanwhile.
const maxOpenWorkers = 4

// opener has the topics that wait to be opened.
type openQueue struct {
	mu      sync.Mutex // guards what follows
	waiting []pendingOpen
	workers int
}

// opening is a topic that has its upstream subscription, on its way to the server.
type pendingOpen struct {
	upstream  *upstream
	priorErr  error // the connection's last one before it
	startedAt time.Time
}

// open makes the upstream subscription, and reads how far the stream is when the
// server has it: so nothing is lost in between, and a wildcard gets what comes in
// the order of the stream. What comes until then waits. open does not depend on who
// was first: others wait for it as well.
func (s *upstreamSet) open(f *upstream) {
	if o, ok := s.subscribe(f); ok {
		s.enqueueOpen(o)
	}
}

// subscribe makes the upstream subscription. If it fails the topic is open, with an error.
func (s *upstreamSet) subscribe(f *upstream) (o pendingOpen, ok bool) {
	o = pendingOpen{f, s.nc.LastError(), time.Now()}
	f.openErr = s.subscribeNATS(f)
	s.capacity.releaseReservation()
	if f.openErr != nil {
		close(f.opened)
	}
	return o, f.openErr == nil
}

// openSoon opens the topic together with others that wait.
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
		work() // fails, as it has stopped
	}
}

// openWaiting opens what waits, until nothing does.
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
			// By itself: what is wrong need not be wrong with all of them.
			if retry := func() { s.retryOpen(o, err) }; !s.tasks.Go(retry) {
				retry()
			}
		}
	}
}

// openTogether opens topics, and has them wait on while nothing can be opened. It returns
// those that something else has kept from it, and what.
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

// openAgain tries until it is open, or does not get better.
func (s *upstreamSet) retryOpen(o pendingOpen, err error) {
	for failures := 1; !s.shared.ShouldGiveUp(o.startedAt, failures); failures++ {
		s.shared.Backoff(s.shared.Context.Done(), failures)
		if _, err = s.openBatch([]pendingOpen{o}); err == nil {
			return
		}
	}
	// Without interest nothing comes, and without positions nobody would know what
	// is missing.
	o.fail(err)
}

// done has those go on who wait for the topic.
func (o pendingOpen) done() { close(o.upstream.opened) }

func (o pendingOpen) fail(err error) {
	o.upstream.openErr = fmt.Errorf("open %q: %w", o.upstream.key.subject, err)
	o.done()
}

// openAll returns when the server has the subscriptions, and the topics have begun; with an
// error, those that have not.
func (s *upstreamSet) openBatch(all []pendingOpen) (remaining []pendingOpen, err error) {
	ctx, cancel := context.WithTimeout(s.shared.Context, s.opts.RepairTimeout)
	err = s.nc.FlushWithContext(ctx)
	cancel()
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
			remaining, subjects = append(remaining, o), append(subjects, o.upstream.key.subject)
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
	// What the stream has dropped by then nobody can tell of any more.
	current := assumedState(state, upTo)
	if fresh {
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

// listen makes the upstream subscription; its messages go to the topic's shard.
func (s *upstreamSet) subscribeNATS(f *upstream) (err error) {
	f.Route()
	f.natsSub, err = inproc.Subscribe(s.nc, f.key.subject, f.key.queue, inproc.Handler{Message: f.receive})
	if err != nil {
		return fmt.Errorf("subscribe to %q: %w", f.key.subject, err)
	}
	return nil
}
