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
const openersAtOnce = 4

// opener has the topics that wait to be opened.
type opener struct {
	mu      sync.Mutex // guards what follows
	waiting []opening
	working int
}

// opening is a topic that has its upstream subscription, on its way to the server.
type opening struct {
	topic  *feed
	before error // the connection's last one before it
	since  time.Time
}

// open makes the upstream subscription, and reads how far the stream is when the
// server has it: so nothing is lost in between, and a wildcard gets what comes in
// the order of the stream. What comes until then waits. open does not depend on who
// was first: others wait for it as well.
func (s *feedSet) open(f *feed) {
	if o, ok := s.subscribe(f); ok {
		s.openSoon(o)
	}
}

// subscribe makes the upstream subscription. If it fails the topic is open, with an error.
func (s *feedSet) subscribe(f *feed) (o opening, ok bool) {
	o = opening{f, s.nc.LastError(), time.Now()}
	f.openErr = s.listen(f)
	s.room.opened()
	if f.openErr != nil {
		close(f.opened)
	}
	return o, f.openErr == nil
}

// openSoon opens the topic together with others that wait.
func (s *feedSet) openSoon(o opening) {
	q := &s.plain
	if o.topic.IsWhole() {
		q = &s.opener
	}
	q.mu.Lock()
	q.waiting = append(q.waiting, o)
	worker := q.working < openersAtOnce
	if worker {
		q.working++
	}
	q.mu.Unlock()
	work := func() { s.openWaiting(q) }
	if worker && !s.tasks.Go(work) {
		work() // fails, as it has stopped
	}
}

// openWaiting opens what waits, until nothing does.
func (s *feedSet) openWaiting(q *opener) {
	for {
		q.mu.Lock()
		all := q.waiting[:min(len(q.waiting), askTogether)]
		q.waiting = q.waiting[len(all):]
		if len(all) == 0 {
			q.waiting = nil
			q.working--
			q.mu.Unlock()
			return
		}
		q.mu.Unlock()
		left, err := s.openTogether(all)
		for _, o := range left {
			// By itself: what is wrong need not be wrong with all of them.
			if again := func() { s.openAgain(o, err) }; !s.tasks.Go(again) {
				again()
			}
		}
	}
}

// openTogether opens topics, and has them wait on while nothing can be opened. It returns
// those that something else has kept from it, and what.
func (s *feedSet) openTogether(all []opening) (left []opening, err error) {
	for failures := 1; ; failures++ {
		all, err = s.openAll(all)
		switch {
		case !errors.Is(err, errStateUnavailable):
			return all, err
		case s.shared.GivesUp(all[0].since, failures):
			for _, o := range all {
				o.fail(err)
			}
			return nil, nil
		}
		s.shared.Rest(s.shared.Context.Done(), failures)
	}
}

// openAgain tries until it is open, or does not get better.
func (s *feedSet) openAgain(o opening, err error) {
	for failures := 1; !s.shared.GivesUp(o.since, failures); failures++ {
		s.shared.Rest(s.shared.Context.Done(), failures)
		if _, err = s.openAll([]opening{o}); err == nil {
			return
		}
	}
	// Without interest nothing comes, and without positions nobody would know what
	// is missing.
	o.fail(err)
}

// done has those go on who wait for the topic.
func (o opening) done() { close(o.topic.opened) }

func (o opening) fail(err error) {
	o.topic.openErr = fmt.Errorf("open %q: %w", o.topic.key.subject, err)
	o.done()
}

// openAll returns when the server has the subscriptions, and the topics have begun; with an
// error, those that have not.
func (s *feedSet) openAll(all []opening) (left []opening, err error) {
	ctx, cancel := context.WithTimeout(s.shared.Context, s.opts.RepairTimeout)
	err = s.nc.FlushWithContext(ctx)
	cancel()
	if err != nil {
		return all, fmt.Errorf("%w: %w", errStateUnavailable, err)
	}
	var subjects []string
	for _, o := range all {
		switch err := s.refusal(o.topic, o.before); {
		case err != nil:
			o.fail(err)
		case !o.topic.IsWhole():
			o.done()
		default:
			left, subjects = append(left, o), append(subjects, o.topic.key.subject)
		}
	}
	if len(left) == 0 {
		return nil, nil
	}
	state, fresh, err := s.lastState()
	if err != nil {
		return left, err
	}
	last, upTo, err := s.positions(state, subjects)
	if err != nil {
		return left, err
	}
	// What the stream has dropped by then nobody can tell of any more.
	now := unsaid(state, upTo)
	if fresh {
		if now, err = s.stateSince(state); err != nil {
			return left, err
		}
	}
	begun := make([]*feed, len(left))
	for i, o := range left {
		o.topic.Begin(topic.Beginning{State: now, Last: o.topic.Own(last), UpTo: upTo})
		o.done()
		begun[i] = o.topic
	}
	s.checkBegun(begun)
	return nil, nil
}

// listen makes the upstream subscription; its messages go to the topic's shard.
func (s *feedSet) listen(f *feed) (err error) {
	f.Route()
	f.upstream, err = inproc.Subscribe(s.nc, f.key.subject, f.key.queue, inproc.Handler{Message: f.receive})
	if err != nil {
		return fmt.Errorf("subscribe to %q: %w", f.key.subject, err)
	}
	return nil
}
