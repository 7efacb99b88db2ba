package fanout

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// RePublish is at-most-once, and a publish that is answered as a duplicate is
// never republished (nats-server 2.15.2): a status can be stored and never come.
// The next one on its subject would show the hole; until there is one, only the
// stream can tell. So each topic asks it: from time to time, and at once when it is
// likely that something was lost.

const (
	// checksAtOnce bounds what is asked at a time.
	checksAtOnce = 4

	// leaderElected is published when the stream gets another leader: what the old
	// one has stored last it may not have republished. Only in a cluster, and only
	// for a stream with replicas (nats-server 2.15.2, sendStreamLeaderElectAdvisory).
	leaderElected = "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.STATUS"
)

// watch says when topics are due: by turns, and all of them
// after a leader change or when the connection was away.
func (f *Fanout) watch() error {
	logging := f.nc.ErrorHandler()
	f.nc.SetErrorHandler(func(nc *nats.Conn, sub *nats.Subscription, err error) { // first: a refusal comes once
		switch {
		case errors.Is(err, nats.ErrSlowConsumer) && (sub.Subject == purgeOrder || sub.Subject == deleteOrder):
			f.set.forgetPurged("") // which order it was nobody knows
		case isServerRefusal(err):
			f.noteUnheard(err)
			pause.Wake(f.refused)
		}
		if logging != nil {
			logging(nc, sub, err)
		}
	})
	elections, orders := make(chan *nats.Msg, 8), make(chan *nats.Msg, 64)
	var subs []*nats.Subscription
	for subject, to := range map[string]chan *nats.Msg{leaderElected: elections, purgeOrder: orders, deleteOrder: orders} {
		sub, err := f.nc.ChanSubscribe(subject, to)
		if err != nil {
			f.nc.SetErrorHandler(logging)
			return err
		}
		subs = append(subs, sub)
	}
	connected := f.nc.StatusChanged(nats.CONNECTED)
	f.set.tasks.Go(func() {
		defer func() { // fails when the connection is closed
			for _, sub := range subs {
				_ = sub.Unsubscribe()
			}
		}()
		defer f.nc.SetErrorHandler(logging)
		defer f.nc.RemoveStatusListener(connected)
		turns := f.set.due.Turns()
		ticker := time.NewTicker(f.opts.CheckEvery / time.Duration(turns))
		defer ticker.Stop()
		for turn := 0; ; {
			select {
			case <-ticker.C:
				f.set.due.TurnSoon(turn)
				turn = (turn + 1) % turns
				f.set.endExpired()
			case <-elections:
				f.set.stateChanged()
				f.set.due.AllSoon()
			case m := <-orders:
				f.ordered(m, len(orders)+1 >= cap(orders))
			case <-connected:
				f.set.forgetPurged("") // what was ordered meanwhile was not heard
				f.checkAgain()
			case <-f.set.ctx().Done():
				f.set.due.Stop()
				return
			}
		}
	})
	f.set.tasks.Go(f.watchEpoch)
	f.set.tasks.Go(f.set.watchRoutes)
	f.set.tasks.Go(f.findRefused)
	for range checksAtOnce {
		f.set.tasks.Go(f.check)
	}
	return nil
}

// checkAgain checks every topic after the connection was away: when the server
// knows the interest again, so that nothing is lost behind the check.
func (f *Fanout) checkAgain() {
	ctx, cancel := context.WithTimeout(f.set.ctx(), f.opts.RepairTimeout)
	defer cancel()
	if f.Flush(ctx) == nil { // otherwise it is away again
		f.set.due.AllSoon()
	}
}

// check asks for due topics, some at a time, until Stop.
func (f *Fanout) check() {
	for {
		due := f.set.due.Next()
		if len(due) == 0 {
			return
		}
		err := f.checkTopics(due...)
		if errors.Is(err, errStateUnavailable) {
			for _, t := range due {
				f.set.due.Soon(t)
			}
		} else if err != nil && len(due) > 1 {
			// One by one: what is wrong need not be wrong with all of them.
			for _, t := range due {
				f.checkOne(t)
			}
			continue
		}
		f.checked(due[0], err)
	}
}

func (f *Fanout) checkOne(t *feed) { f.checked(t, f.checkTopics(t)) }

// checked has a check that failed made again.
func (f *Fanout) checked(t *feed, err error) {
	if err == nil || f.set.ctx().Err() != nil {
		return
	}
	f.opts.Logger.Warn("failed to check subject for missed statuses", "subject", t.Subject(), "error", err)
	f.set.due.Soon(t)
	pause.For(f.set.ctx().Done(), 10*f.opts.RetryWait)
}

// checkTopics asks the stream whether it has newer statuses than were delivered, and
// mends what is missing.
func (f *Fanout) checkTopics(topics ...*feed) error {
	ctx, cancel := context.WithTimeout(f.set.ctx(), f.opts.RepairTimeout)
	defer cancel()
	subjects := make([]string, 0, len(topics))
	for _, t := range topics {
		select {
		case <-t.Opened():
		case <-f.set.ctx().Done():
			return f.set.ctx().Err()
		}
		// More may be dropped until there is room, and only the first one is noted.
		// If that takes too long, ask now and once more.
		if t.WasDropping() && t.Barrier(ctx) != nil && ctx.Err() != nil {
			t.NoteDropping()
		}
		subjects = append(subjects, t.Subject())
	}
	last, upTo, err := f.set.currentPositions(subjects)
	if err != nil {
		return err
	}
	for _, t := range topics {
		g := &recovery.Gap{Subject: t.Subject(), Last: t.Own(last), UpTo: upTo}
		if t.Err() != nil || t.NothingMissing(g) {
			continue
		}
		_ = t.Barrier(ctx) // what is on its way need not be fetched
		t.MendMissing(g)
	}
	return nil
}
