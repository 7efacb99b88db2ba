package latest

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// minListInterval is the minimum time between two list requests of one feed.
	minListInterval = 400 * time.Millisecond
	// listInterval is how often an external directory is listed even without a change, because
	// it is not required to report changes.
	listInterval = 30 * time.Second
	// loadBatch is how many conversations are read from the stream at a time.
	loadBatch = 25
	// After a failure, the delay doubles from minRetryDelay up to maxRetryDelay.
	minRetryDelay = 250 * time.Millisecond
	maxRetryDelay = 8 * time.Second
)

// run is the feed's goroutine. It sends the result of the first list request on opened.
func (f *Feed) run(opened chan<- error) {
	defer f.hub.removeFeed(f)
	defer f.cancel()
	if err := f.hub.retain(f.ctx); err != nil {
		opened <- err
		return
	}
	defer f.hub.release()
	defer f.clear()
	err := f.list()
	opened <- err
	if err != nil {
		return
	}
	select {
	case <-f.started:
		f.refresh()
	case <-f.ctx.Done():
	}
}

func (f *Feed) clear() {
	f.cancel()
	f.mu.Lock()
	entries := slices.Collect(maps.Values(f.entries))
	if f.timer != nil {
		f.timer.Stop()
	}
	f.mu.Unlock()
	f.hub.unlink(entries...)
	f.watch(nil, nil)
	f.watchPrefixes(nil)
}

// refresh lists, checks and loads conversations as needed, until the feed is closed.
func (f *Feed) refresh() {
	timer := time.NewTimer(listInterval)
	defer timer.Stop()
	listedAt := time.Now()
	retry := pause.Backoff{First: minRetryDelay, Max: maxRetryDelay}
	for f.ctx.Err() == nil {
		err := f.check()
		if f.timeUntilList(listedAt) <= 0 {
			err = errors.Join(err, f.list())
			listedAt = time.Now()
		}
		more, loadErr := f.load()
		wait := f.timeUntilList(listedAt)
		switch err = errors.Join(err, loadErr); {
		case err != nil && f.ctx.Err() == nil:
			f.hub.deps.Logger.Warn("failed to update a latest feed; retrying", "error", err)
			wait = retry.Next()
		case more && f.sink.HasRoom():
			continue
		case more:
			wait = backpressureRetry
		case wait > minListInterval: // no list request is pending
			retry.Reset()
		}
		timer.Reset(wait)
		select {
		case <-f.wake:
		case <-timer.C:
		case <-f.ctx.Done():
		}
	}
}

// timeUntilList returns the time until the next list request is due.
func (f *Feed) timeUntilList(listedAt time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.relist:
		return minListInterval - time.Since(listedAt)
	case f.hub.deps.Cached != nil:
		return time.Hour
	}
	return listInterval - time.Since(listedAt)
}

// list synchronizes the entries with the directory's list. New entries are paused until their
// access is checked.
func (f *Feed) list() error {
	if f.hub.deps.Recent == nil {
		if err := f.hub.lists.Acquire(f.ctx, 1); err != nil {
			return err
		}
		defer f.hub.lists.Release(1)
	}
	f.mu.Lock()
	f.relist = false
	f.mu.Unlock()
	fetchLimit := 2*f.req.Limit + 1 // a query may return a conversation twice, for owner and member
	ids, err := f.candidates(fetchLimit)
	if err != nil {
		f.mu.Lock()
		f.relist = true
		f.mu.Unlock()
		return err
	}
	wanted := make(map[status.ConversationID]bool, min(len(ids), f.req.Limit))
	truncated := len(ids) >= fetchLimit
	for _, id := range ids {
		if len(wanted) < f.req.Limit {
			wanted[id] = true
		}
		truncated = truncated || !wanted[id]
	}
	added, removed := f.replace(wanted, truncated)
	f.hub.unlink(removed...)
	f.hub.link(added)
	return nil
}

// candidates returns the user's conversations, the most relevant first. It may stop at the limit.
func (f *Feed) candidates(limit int) ([]status.ConversationID, error) {
	switch deps := f.hub.deps; {
	case f.hub.usesClaims():
		ids, active, err := f.claimed()
		if err != nil {
			return nil, err
		}
		return f.rank(ids, active)
	case deps.Recent != nil:
		return f.rank(deps.Recent(f.req.User))
	default:
		return deps.Directory.OfUser(f.ctx, f.req.User, limit)
	}
}

func (f *Feed) replace(wanted map[status.ConversationID]bool, truncated bool) (added, removed []*entry) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for id, e := range f.entries {
		if !wanted[id] {
			f.removeLocked(e)
			removed = append(removed, e)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(wanted)) { // their summaries are requested in this order
		if f.entries[id] == nil {
			e := &entry{feed: f, id: id, key: f.hub.key(string(id)), unchecked: true, held: true}
			e.summarized = f.hub.deps.Summaries == nil || f.hub.summaries.failing.Load()
			f.entries[id] = e
			f.unannounced++
			added = append(added, e)
		}
	}
	if truncated != f.truncated {
		f.truncated = truncated
		f.ready = false
	}
	if len(added) > 0 {
		f.signal()
	}
	return added, removed
}

// check checks access for the unchecked entries, starting with those that have a status to
// send.
func (f *Feed) check() error {
	var urgent, rest []*entry
	f.mu.Lock()
	for _, e := range f.entries {
		switch {
		case e.unchecked && len(e.queue) > 0:
			urgent = append(urgent, e)
		case e.unchecked:
			rest = append(rest, e)
		}
	}
	f.mu.Unlock()

	var wg sync.WaitGroup
	var failed atomic.Pointer[error]
	for _, e := range append(urgent, rest...) {
		if failed.Load() != nil || f.hub.checks.Acquire(f.ctx, 1) != nil {
			break
		}
		wg.Go(func() {
			defer f.hub.checks.Release(1)
			if err := f.checkOne(e); err != nil {
				failed.Store(&err)
			}
		})
	}
	wg.Wait()
	if err := failed.Load(); err != nil {
		return *err
	}
	return nil
}

func (f *Feed) checkOne(e *entry) error {
	f.mu.Lock()
	changes := e.changes
	f.mu.Unlock()
	ctx, cancel := context.WithTimeout(f.ctx, history.DefaultTimeout)
	defer cancel()
	began := time.Now()
	admitted, err := f.admits(ctx, e.id)
	if err != nil {
		return err
	}
	if !admitted || !f.admittedByCache(e.id) {
		f.mu.Lock()
		f.removeLocked(e)
		if e.announced && f.truncated {
			f.relist = true // another conversation can take its slot
		}
		f.mu.Unlock()
		f.hub.unlink(e)
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if e.changes == changes {
		e.unchecked = false
		e.held = false
		if until := f.hub.deps.ConfirmedUntil; until != nil {
			e.confirmedUntil = until(began)
		}
		f.sendLocked(e)
	}
	return nil
}

func (f *Feed) admits(ctx context.Context, c status.ConversationID) (bool, error) {
	if f.hub.usesClaims() {
		return f.admittedByCache(c), nil
	}
	return f.hub.deps.Directory.Admits(ctx, c, f.req.User)
}

// load reads the last stored statuses of some entries, and reports whether more remain.
func (f *Feed) load() (more bool, err error) {
	var ids []status.ConversationID
	f.mu.Lock()
	f.sendReadyLocked()
	resets := f.resets
	for id, e := range f.entries {
		if !e.loaded && !e.held {
			ids = append(ids, id)
		}
	}
	f.mu.Unlock()
	if len(ids) == 0 || !f.sink.HasRoom() {
		return len(ids) > 0, nil
	}
	slices.Sort(ids)
	batch := ids[:min(len(ids), loadBatch)]
	readAt := time.Now()
	stored, err := f.hub.deps.Stream.LastOf(f.ctx, batch)
	if err == nil {
		err = f.hub.deps.Await(f.ctx)
	}
	if err != nil {
		return true, err
	}
	last := map[status.ConversationID]*update{}
	plain := map[status.ConversationID][]*update{}
	for _, m := range stored {
		u := newUpdate(m.Subject, m.Sequence, m.Header, m.Data)
		if u == nil || !f.sink.MayReceive(u.subject) {
			continue
		}
		if c := u.conversation; f.selects(u) && (last[c] == nil || last[c].sequence < u.sequence) {
			last[c] = u
		}
		plain[u.conversation] = append(plain[u.conversation], u)
	}
	empty := f.emptyMatches(batch, func(c status.ConversationID) bool { return len(plain[c]) > 0 })

	f.mu.Lock()
	defer f.mu.Unlock()
	if f.resets != resets {
		return true, nil
	}
	for _, id := range batch {
		e := f.entries[id] // only this goroutine and its checks remove entries
		e.loaded = true
		if slices.Contains(empty, id) {
			f.dropLocked(e, readAt)
		}
		for _, u := range plain[id] {
			e.notePlain(u)
		}
		if u := last[id]; u != nil {
			e.push(u)
		} else if e.announced && e.sequence == 0 { // its status was in the old stream
			details, _ := f.takeDetailsLocked(e)
			f.sink.Send(conversationEvent(TypeEmpty, id, details))
		}
		f.sendLocked(e)
	}
	f.sendReadyLocked()
	return len(ids) > len(batch), nil
}
