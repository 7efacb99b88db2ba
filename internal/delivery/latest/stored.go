package latest

import (
	"cmp"
	"context"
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

// storedIndex has the conversations with a stored status, because the stream cannot be searched by a
// prefix of an id. It is read from the stream when a feed first needs it, and follows the live statuses
// from then on. The zero value is ready, and safe for concurrent use.
type storedIndex struct {
	loadMu sync.Mutex // held while the stream is read

	mu       sync.Mutex // guards the fields below
	sorted   []storedConversation
	inUse    bool
	loadedAt time.Time // zero if the stream must be read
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
	x.resets++
}

// withPrefixes returns the conversations that match, once for each matching prefix.
func (x *storedIndex) withPrefixes(ctx context.Context, prefixes []string, read StoredFunc) (matched []storedConversation, err error) {
	if len(prefixes) == 0 {
		return nil, nil
	}
	if err := x.load(ctx, read); err != nil {
		return nil, err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, prefix := range slices.Compact(slices.Sorted(slices.Values(prefixes))) {
		i, _ := x.searchLocked(status.ConversationID(prefix))
		for ; i < len(x.sorted) && strings.HasPrefix(string(x.sorted[i].id), prefix); i++ {
			matched = append(matched, x.sorted[i])
		}
	}
	return matched, nil
}

// load reads the stream, unless that was done recently.
func (x *storedIndex) load(ctx context.Context, read StoredFunc) error {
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
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.resets == resets { // otherwise the feeds list again
		x.replaceLocked(stored, startedAt)
	}
	return nil
}

// replaceLocked keeps the known times, and the conversations that were active during the read.
func (x *storedIndex) replaceLocked(stored map[status.ConversationID]struct{}, readAt time.Time) {
	x.sorted = slices.DeleteFunc(x.sorted, func(e storedConversation) bool {
		_, isStored := stored[e.id]
		delete(stored, e.id)
		return !isStored && e.activeAt < readAt.UnixNano()
	})
	for id := range stored {
		x.sorted = append(x.sorted, storedConversation{id: id})
	}
	slices.SortFunc(x.sorted, func(a, b storedConversation) int { return cmp.Compare(a.id, b.id) })
	x.loadedAt = readAt
}
