package fanout

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// Republishing is at-most-once, and a publish that is acknowledged as a duplicate is never
// republished (nats-server 2.15.2), so a status can be stored without ever arriving here. The
// next status on its subject would reveal the gap, but until then only the stream can. Each
// topic is therefore checked against the stream periodically (sweep.go), and immediately when a
// loss is likely.

const (
	// maxConcurrentChecks limits concurrent queries to the stream.
	maxConcurrentChecks = 4

	// leaderElectedSubject announces a new stream leader. The old leader may not have
	// republished the last statuses that it stored. The advisory is only sent in a cluster, for
	// a replicated stream (nats-server 2.15.2, sendStreamLeaderElectAdvisory).
	leaderElectedSubject = "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.STATUS"
)

// startChecks starts the background goroutines that schedule and run checks. Topics are checked
// one bucket at a time, and all at once after a leader change or a reconnect.
func (f *Fanout) startChecks() error {
	prevHandler := f.nc.ErrorHandler()
	f.nc.SetErrorHandler(func(nc *nats.Conn, sub *nats.Subscription, err error) { // set before subscribing: a rejection is reported only once
		switch {
		case errors.Is(err, nats.ErrSlowConsumer) && (sub.Subject == purgeSubject || sub.Subject == msgDeleteSubject):
			f.set.suspendCaches("") // the dropped request could affect any subject
		case isSubscriptionRejection(err):
			f.disableCacheIfDeletionsDenied(err)
			pause.Wake(f.rejected)
		}
		if prevHandler != nil {
			prevHandler(nc, sub, err)
		}
	})
	elections := make(chan *nats.Msg, 8)
	deletions := make(chan *nats.Msg, 64)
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
		defer func() { // errors only if the connection is closed
			for _, sub := range subs {
				_ = sub.Unsubscribe()
			}
		}()
		defer f.nc.SetErrorHandler(prevHandler)
		defer f.nc.RemoveStatusListener(connected)
		for {
			select {
			case <-elections:
				f.set.stateChanged()
				f.set.checks.ScheduleAll()
			case m := <-deletions:
				f.handleDeleteRequest(m, len(deletions)+1 >= cap(deletions))
			case <-connected:
				f.set.suspendCaches("") // deletions during the disconnect were missed
				f.checkAfterReconnect()
			case <-f.set.ctx().Done():
				f.set.checks.Stop()
				return
			}
		}
	})
	f.set.tasks.Go(f.sweepLoop)
	f.set.tasks.Go(f.set.watchRoutes)
	f.set.tasks.Go(f.watchRejections)
	for range maxConcurrentChecks {
		f.set.tasks.Go(f.checkLoop)
	}
	return nil
}

// checkAfterReconnect schedules a check of every topic. It first waits until the server has the
// subscriptions again, so that no status is lost after the check.
func (f *Fanout) checkAfterReconnect() {
	ctx, cancel := context.WithTimeout(f.set.ctx(), f.opts.RepairTimeout)
	defer cancel()
	if f.Flush(ctx) == nil { // on error, the next reconnect triggers the check
		f.set.checks.ScheduleAll()
	}
}

// checkLoop checks due topics in batches until Stop.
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
			// Retry individually, because the error may affect only some topics.
			for _, t := range due {
				f.checkOne(t)
			}
			continue
		}
		f.retryFailedCheck(due[0], err)
	}
}

func (f *Fanout) checkOne(t *upstream) { f.retryFailedCheck(t, f.checkTopics(t)) }

// retryFailedCheck logs err, if any, reschedules the check and backs off.
func (f *Fanout) retryFailedCheck(t *upstream, err error) {
	if err == nil || f.set.ctx().Err() != nil {
		return
	}
	f.opts.Logger.Warn("failed to check subject for missed statuses", "subject", t.Subject(), "error", err)
	f.set.checks.Schedule(t)
	pause.For(f.set.ctx().Done(), 10*f.opts.RetryWait)
}

// checkTopics queries the stream for statuses newer than the last delivered ones, and recovers
// any that are missing.
func (f *Fanout) checkTopics(topics ...*upstream) error {
	ctx, cancel := context.WithTimeout(f.set.ctx(), f.opts.RepairTimeout)
	defer cancel()
	subjects := make([]string, 0, len(topics))
	interrupted := map[*upstream]interruptionCount{}
	for _, t := range topics {
		select {
		case <-t.Opened():
		case <-f.set.ctx().Done():
			return f.set.ctx().Err()
		}
		if t.WasInterrupted() {
			interrupted[t] = t.countInterruptions()
		}
		// Messages keep being dropped until the shard queue has space, and only the first drop
		// is recorded. Wait for the queue to drain; if that times out, check now and schedule
		// another check.
		if t.WasDropping() && t.Barrier(ctx) != nil && ctx.Err() != nil {
			t.noteDropsGoOn()
			t.NoteDropping()
		}
		subjects = append(subjects, t.Subject())
	}
	last, upTo, err := f.set.currentPositions(subjects)
	if err != nil {
		return err
	}
	if err := f.checkRetention(interrupted, upTo); err != nil {
		return err
	}
	for _, t := range topics {
		g := &recovery.Gap{Subject: t.Subject(), Last: t.FilterSequences(last), UpTo: upTo}
		if t.Err() != nil || t.IsComplete(g) {
			continue
		}
		_ = t.Barrier(ctx) // avoid fetching statuses that are still in flight
		t.RecoverMissing(g)
	}
	return nil
}

// checkRetention reports a gap on each topic that may have lost statuses to retention while it
// was interrupted. It bypasses the cached state, because the state must be at least as recent
// as the lookup that returned upTo.
func (f *Fanout) checkRetention(interrupted map[*upstream]interruptionCount, upTo uint64) error {
	if len(interrupted) == 0 {
		return nil
	}
	state, err := f.set.readState()
	if err != nil {
		return err
	}
	if state.Last < upTo {
		return recovery.ErrReplicaBehind
	}
	for t, count := range interrupted {
		if t.Err() == nil && t.Epoch() == state.Epoch {
			t.ReportExpired(state.FirstOf(t.Subject()))
		}
		t.markChecked(count)
	}
	return nil
}
