package latest

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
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
	f.checks.Wait()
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
		f.check()
		var err error
		if f.timeUntilList(listedAt) <= 0 {
			err = f.list()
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
			e.deletion = f.hub.cutoffOf(id)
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
		e := f.entries[id]
		if e == nil { // a check has removed it
			continue
		}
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
