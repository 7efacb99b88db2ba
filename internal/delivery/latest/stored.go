package latest

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/status"
)

const (
	// storedMaxAge is how long conversations whose statuses have expired may stay in a storedIndex.
	storedMaxAge = time.Hour
	// idleAfter is the silence after which a conversation's next status is news to the feeds that have
	// more conversations than they rank.
	idleAfter = time.Minute
)

// storedIndex has the conversations with a stored status or a run, because the stream cannot be searched
// by a prefix of an id. It is read when a feed first needs it, and follows the live statuses from then
// on. The zero value is ready, and safe for concurrent use.
type storedIndex struct {
	loadMu sync.Mutex // held while the stream is read

	mu       sync.Mutex // guards the fields below
	sorted   []storedConversation
	inUse    bool
	loadedAt time.Time // zero if the stream must be read
	noRuns   bool      // the last read had to go without the runs
	resets   int
}

type storedConversation struct {
	id       status.ConversationID
	activeAt int64 // Unix nanoseconds of the last live status, or 0
}

func (x *storedIndex) searchLocked(c status.ConversationID) (int, bool) {
	return slices.BinarySearchFunc(x.sorted, c, func(e storedConversation, c status.ConversationID) int { return cmp.Compare(e.id, c) })
}

// note records a live status, and reports whether its conversation is new or was idle.
func (x *storedIndex) note(c status.ConversationID) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.inUse {
		return false
	}
	i, found := x.searchLocked(c)
	if !found {
		x.sorted = slices.Insert(x.sorted, i, storedConversation{id: status.ConversationID(strings.Clone(string(c)))})
	}
	now := time.Now().UnixNano()
	wasIdle := now-x.sorted[i].activeAt > int64(idleAfter)
	x.sorted[i].activeAt = now
	return wasIdle
}

// forget removes a conversation, unless it has had a status since the time.
func (x *storedIndex) forget(c status.ConversationID, since time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if i, found := x.searchLocked(c); found && x.sorted[i].activeAt < since.UnixNano() {
		x.sorted = slices.Delete(x.sorted, i, i+1)
	}
}

// reset empties the index, after live statuses were missed or the stream was replaced.
func (x *storedIndex) reset() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.sorted = nil
	x.inUse = false
	x.loadedAt = time.Time{}
	x.noRuns = false
	x.resets++
}

// withPrefixes returns the conversations that match, once for each matching prefix.
func (x *storedIndex) withPrefixes(prefixes []string) (matched []storedConversation) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, prefix := range slices.Compact(slices.Sorted(slices.Values(prefixes))) {
		i, _ := x.searchLocked(status.ConversationID(prefix))
		for ; i < len(x.sorted) && strings.HasPrefix(string(x.sorted[i].id), prefix); i++ {
			matched = append(matched, x.sorted[i])
		}
	}
	return matched
}

// load reads the stream and the runs, unless that was done recently. It also succeeds without the runs.
func (x *storedIndex) load(ctx context.Context, read StoredFunc, readRuns func(context.Context) ([]status.ConversationID, error)) error {
	x.loadMu.Lock()
	defer x.loadMu.Unlock()
	startedAt := time.Now()
	x.mu.Lock()
	x.inUse = true
	isRecent := startedAt.Sub(x.loadedAt) < storedMaxAge
	resets := x.resets
	x.mu.Unlock()
	if isRecent {
		return nil
	}
	stored, err := read(ctx)
	if err != nil {
		return err
	}
	withRuns, runsErr := readRuns(ctx)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.resets != resets { // the feeds list again
		return nil
	}
	for _, id := range withRuns {
		stored[id] = struct{}{}
	}
	x.noRuns = runsErr != nil
	if !x.noRuns { // otherwise any of them may have a run
		x.removeOthersLocked(stored, startedAt)
	}
	x.addLocked(maps.Keys(stored))
	x.loadedAt = startedAt
	return nil
}

// lacksRuns reports whether addRuns is needed.
func (x *storedIndex) lacksRuns() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.noRuns
}

// addRuns completes a load that had no runs.
func (x *storedIndex) addRuns(ids []status.ConversationID) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.noRuns {
		x.addLocked(slices.Values(ids))
		x.noRuns = false
	}
}

// removeOthersLocked keeps the conversations that were active during the read.
func (x *storedIndex) removeOthersLocked(stored map[status.ConversationID]struct{}, readAt time.Time) {
	x.sorted = slices.DeleteFunc(x.sorted, func(e storedConversation) bool {
		_, isStored := stored[e.id]
		return !isStored && e.activeAt < readAt.UnixNano()
	})
}

// addLocked takes distinct ids, and keeps the times of those that it knows.
func (x *storedIndex) addLocked(ids iter.Seq[status.ConversationID]) {
	var added []storedConversation
	for id := range ids {
		if _, isKnown := x.searchLocked(id); !isKnown {
			added = append(added, storedConversation{id: id})
		}
	}
	x.sorted = append(x.sorted, added...)
	slices.SortFunc(x.sorted, func(a, b storedConversation) int { return cmp.Compare(a.id, b.id) })
}
