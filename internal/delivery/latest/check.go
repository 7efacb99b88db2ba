package latest

import (
	"context"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// maxCheckWait is how long a feed waits for an external directory, so that it can load the checked
// conversations together. Slower checks go on in the background.
const maxCheckWait = 100 * time.Millisecond

// check checks access for the entries that are due.
func (f *Feed) check() {
	due := f.takeUnchecked()
	if len(due) == 0 {
		return
	}
	done := make(chan struct{})
	f.checks.Go(func() { // ends with the checks, or with the feed
		defer close(done)
		f.checkAll(due)
	})
	if f.hub.deps.ConfirmedUntil == nil {
		<-done
		return
	}
	pause.For(done, maxCheckWait)
}

// takeUnchecked returns the entries to check, starting with those that have a status to send.
func (f *Feed) takeUnchecked() []*entry {
	var urgent, rest []*entry
	now := time.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range f.entries {
		if !e.unchecked || e.checking || now.Before(e.retryAt) {
			continue
		}
		e.checking = true
		if len(e.queue) > 0 {
			urgent = append(urgent, e)
		} else {
			rest = append(rest, e)
		}
	}
	return append(urgent, rest...)
}

func (f *Feed) checkAll(entries []*entry) {
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, maxDirectoryCalls)
	for _, e := range entries {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			f.finishCheck(e, f.checkOne(e))
		})
	}
}

// finishCheck schedules the retry of a failed check. Each entry has its own delay.
func (f *Feed) finishCheck(e *entry, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer f.signal()
	e.checking = false
	if err == nil || f.ctx.Err() != nil {
		e.retryDelay = 0
		return
	}
	f.hub.checkWarning.Do(func() {
		f.hub.deps.Logger.Warn("failed to check access for a latest feed; retrying", "error", err)
	})
	e.retryDelay = min(max(2*e.retryDelay, minRetryDelay), maxRetryDelay)
	e.retryAt = time.Now().Add(e.retryDelay)
	time.AfterFunc(e.retryDelay, f.signal)
}

func (f *Feed) checkOne(e *entry) error {
	if err := f.hub.checks.Acquire(f.ctx, e.id); err != nil {
		return err
	}
	defer f.hub.checks.Release(e.id)
	f.mu.Lock()
	changes := e.changes
	f.mu.Unlock()
	began := time.Now()
	admitted, err := f.admits(e.id)
	if err != nil {
		return err
	}
	if !admitted || !f.admittedByCache(e.id) {
		f.removeDenied(e)
		return nil
	}
	deletion := f.hub.cutoffOf(e.id)
	f.mu.Lock()
	defer f.mu.Unlock()
	if e.changes != changes {
		return nil
	}
	if deletion != e.deletion { // the id is in use again, and what has waited is deleted
		e.deletion = deletion
		f.reloadLocked(e)
	}
	e.unchecked = false
	e.held = false
	if until := f.hub.deps.ConfirmedUntil; until != nil {
		e.confirmedUntil = until(began)
	}
	f.sendLocked(e)
	return nil
}

func (f *Feed) removeDenied(e *entry) {
	defer f.hub.unlink(e)
	f.mu.Lock()
	defer f.mu.Unlock()
	if e.removed { // by a listing during the check
		return
	}
	f.removeLocked(e)
	if e.announced && f.truncated {
		f.relist = true // another conversation can take its slot
	}
}

func (f *Feed) admits(c status.ConversationID) (bool, error) {
	if f.hub.usesClaims() {
		return f.admittedByCache(c), nil
	}
	ctx, cancel := context.WithTimeout(f.ctx, history.DefaultTimeout)
	defer cancel()
	return f.hub.deps.Directory.Admits(ctx, c, f.req.User)
}
