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
	maxConcurrentChecks = 4

	// leaderElected is published when the stream gets another leader: what the old
	// one has stored last it may not have republished. Only in a cluster, and only
	// for a stream with replicas (nats-server 2.15.2, sendStreamLeaderElectAdvisory).
	leaderElectedSubject = "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.STATUS"
)

// watch says when topics are due: by turns, and all of them
// after a leader change or when the connection was away.
func (f *Fanout) startChecks() error {
	prevHandler := f.nc.ErrorHandler()
	f.nc.SetErrorHandler(func(nc *nats.Conn, sub *nats.Subscription, err error) { // first: a refusal comes once
		switch {
		case errors.Is(err, nats.ErrSlowConsumer) && (sub.Subject == purgeSubject || sub.Subject == msgDeleteSubject):
			f.set.suspendCaches("") // which order it was nobody knows
		case isSubscriptionRejection(err):
			f.disableCacheIfDeletionsDenied(err)
			pause.Wake(f.rejected)
		}
		if prevHandler != nil {
			prevHandler(nc, sub, err)
		}
	})
	elections, deletions := make(chan *nats.Msg, 8), make(chan *nats.Msg, 64)
	var subs []*nats.Subscription
	for subject, ch := range map[string]chan *nats.Msg{leaderElectedSubject: elections, purgeSubject: deletions, msgDeleteSubject: deletions} {
		sub, err := f.nc.ChanSubscribe(subject, ch)
		if err != nil {
			f.nc.SetErrorHandler(prevHandler)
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
		defer f.nc.SetErrorHandler(prevHandler)
		defer f.nc.RemoveStatusListener(connected)
		buckets := f.set.checks.NumBuckets()
		ticker := time.NewTicker(f.opts.CheckEvery / time.Duration(buckets))
		defer ticker.Stop()
		for bucket := 0; ; {
			select {
			case <-ticker.C:
				f.set.checks.ScheduleBucket(bucket)
				bucket = (bucket + 1) % buckets
				f.set.evictExpiredIdle()
			case <-elections:
				f.set.stateChanged()
				f.set.checks.ScheduleAll()
			case m := <-deletions:
				f.handleDeleteRequest(m, len(deletions)+1 >= cap(deletions))
			case <-connected:
				f.set.suspendCaches("") // what was ordered meanwhile was not heard
				f.checkAfterReconnect()
			case <-f.set.ctx().Done():
				f.set.checks.Stop()
				return
			}
		}
	})
	f.set.tasks.Go(f.watchEpoch)
	f.set.tasks.Go(f.set.watchRoutes)
	f.set.tasks.Go(f.watchRejections)
	for range maxConcurrentChecks {
		f.set.tasks.Go(f.checkLoop)
	}
	return nil
}

// checkAgain checks every topic after the connection was away: when the server
// knows the interest again, so that nothing is lost behind the check.
func (f *Fanout) checkAfterReconnect() {
	ctx, cancel := context.WithTimeout(f.set.ctx(), f.opts.RepairTimeout)
	defer cancel()
	if f.Flush(ctx) == nil { // otherwise it is away again
		f.set.checks.ScheduleAll()
	}
}

// check asks for due topics, some at a time, until Stop.
func (f *Fanout) checkLoop() {
	for {
		due := f.set.checks.Next()
		if len(due) == 0 {
			return
		}
		err := f.checkTopics(due...)
		if errors.Is(err, errStateUnavailable) {
			for _, t := range due {
				f.set.checks.Schedule(t)
			}
		} else if err != nil && len(due) > 1 {
			// One by one: what is wrong need not be wrong with all of them.
			for _, t := range due {
				f.checkOne(t)
			}
			continue
		}
		f.retryFailedCheck(due[0], err)
	}
}

func (f *Fanout) checkOne(t *upstream) { f.retryFailedCheck(t, f.checkTopics(t)) }

// checked has a check that failed made again.
func (f *Fanout) retryFailedCheck(t *upstream, err error) {
	if err == nil || f.set.ctx().Err() != nil {
		return
	}
	f.opts.Logger.Warn("failed to check subject for missed statuses", "subject", t.Subject(), "error", err)
	f.set.checks.Schedule(t)
	pause.For(f.set.ctx().Done(), 10*f.opts.RetryWait)
}

// checkTopics asks the stream whether it has newer statuses than were delivered, and
// mends what is missing.
func (f *Fanout) checkTopics(topics ...*upstream) error {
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
		g := &recovery.Gap{Subject: t.Subject(), Last: t.FilterSequences(last), UpTo: upTo}
		if t.Err() != nil || t.IsComplete(g) {
			continue
		}
		_ = t.Barrier(ctx) // what is on its way need not be fetched
		t.RecoverMissing(g)
	}
	return nil
}
