package kvcache

import (
	"context"
	"maps"
	"slices"
	"sync"
)

// Index is a secondary index of the live entries. The view calls its methods with its lock
// held.
type Index[T any] interface {
	Put(key string, value T)
	Drop(key string, value T)
}

// view is the in-memory copy of the bucket. It is safe for concurrent use.
type view[T any] struct {
	codec    Codec[T]
	newIndex func() Index[T]

	mu      sync.RWMutex // guards everything below
	table   *table[T]
	waiters map[*waiter]struct{}
	// fetchedDuringLoad may be newer than the table that is being loaded. It is nil between loads.
	fetchedDuringLoad map[string]*Entry[T]
}

// waiter waits for the view to reach a revision.
type waiter struct {
	revision uint64
	done     chan struct{}
}

// table is the content of a view.
type table[T any] struct {
	entries  map[string]*Entry[T] // including deleted and broken ones
	index    Index[T]             // covers only live entries
	sorted   sortedKeys
	live     int    // number of live entries
	revision uint64 // all changes up to this one are applied
	fetched  uint64 // the same, counting those that were read from the leader

	unannounced map[string]bool // keys that were read from the leader, ahead of the watch
	forgotten   int             // markers removed since entries was allocated
}

func newView[T any](codec Codec[T], newIndex func() Index[T]) *view[T] {
	if newIndex == nil {
		newIndex = func() Index[T] { return noIndex[T]{} }
	}
	v := &view[T]{codec: codec, newIndex: newIndex, waiters: map[*waiter]struct{}{}}
	v.table = v.newTable()
	return v
}

func (v *view[T]) newTable() *table[T] {
	return &table[T]{entries: map[string]*Entry[T]{}, index: v.newIndex(), unannounced: map[string]bool{}}
}

// set applies an entry from the watch. All earlier revisions must have been applied.
func (t *table[T]) set(key string, e *Entry[T]) {
	t.put(key, e)
	delete(t.unannounced, key)
	t.revision = max(t.revision, e.Revision)
}

// put replaces the key's entry with e, unless the existing one is newer, and updates the
// indexes.
func (t *table[T]) put(key string, e *Entry[T]) {
	old := t.entries[key]
	if old != nil && old.Revision > e.Revision {
		return // a newer entry was already fetched from the leader
	}
	wasLive := old != nil && old.State == Live
	isLive := e.State == Live
	if wasLive != isLive {
		t.sorted.set(key, isLive)
	}
	if wasLive {
		t.live--
		t.index.Drop(key, old.Value)
	}
	t.entries[key] = e
	if isLive {
		t.live++
		t.index.Put(key, e.Value)
	}
}

func (t *table[T]) get(key string) *Entry[T] {
	if e := t.entries[key]; e != nil {
		return e
	}
	return &Entry[T]{}
}

// Generation is Get(key).Generation, without allocating.
func (b *Bucket[T]) Generation(key string) string {
	b.view.mu.RLock()
	defer b.view.mu.RUnlock()
	if e := b.view.table.entries[key]; e != nil {
		return e.Generation
	}
	return ""
}

// EverDeleted returns the entries of the keys that were deleted, unless their markers have been removed.
func (b *Bucket[T]) EverDeleted() map[string]*Entry[T] {
	b.view.mu.RLock()
	defer b.view.mu.RUnlock()
	all := map[string]*Entry[T]{}
	for key, e := range b.view.table.entries {
		if e.Generation != "" {
			all[key] = e
		}
	}
	return all
}

// get returns the key's entry. It never returns nil.
func (v *view[T]) get(key string) *Entry[T] {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.table.get(key)
}

func (v *view[T]) read(f func(get func(key string) *Entry[T], index Index[T])) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	f(v.table.get, v.table.index)
}

func (v *view[T]) revision() uint64 {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.table.revision
}

func (v *view[T]) live() int {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.table.live
}

// set applies one message from the watch.
func (v *view[T]) set(key string, e *Entry[T]) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.table.set(key, e)
	v.wakeLocked()
}

// setAhead applies an entry that the watch has not reached yet.
func (v *view[T]) setAhead(key string, e *Entry[T]) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.table.put(key, e)
	v.table.unannounced[key] = true
	if v.fetchedDuringLoad != nil {
		v.fetchedDuringLoad[key] = v.table.get(key)
	}
}

// takeUnannounced returns the keys that were read from the leader. The caller announces them.
func (v *view[T]) takeUnannounced() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	keys := slices.Collect(maps.Keys(v.table.unannounced))
	clear(v.table.unannounced)
	return keys
}

// completeUpTo returns the revision up to which no change is missing.
func (v *view[T]) completeUpTo() uint64 {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return max(v.table.revision, v.table.fetched)
}

// markFetched records that setAhead has applied all changes between two revisions.
func (v *view[T]) markFetched(from, to uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if from <= max(v.table.revision, v.table.fetched) { // a reload may have replaced the table
		v.table.fetched = to
	}
}

// beginLoad returns an empty table for replace.
func (v *view[T]) beginLoad() *table[T] {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.fetchedDuringLoad = map[string]*Entry[T]{}
	return v.newTable()
}

func (v *view[T]) hasKeyMissingFrom(t *table[T]) bool {
	v.mu.RLock()
	defer v.mu.RUnlock()
	for key := range v.table.entries {
		if t.entries[key] == nil {
			return true
		}
	}
	return false
}

// skip advances the revision past a message that is not a valid entry.
func (v *view[T]) skip(revision uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.table.revision = max(v.table.revision, revision)
	v.wakeLocked()
}

// replace swaps in a reloaded table. It returns the keys that changed or were never announced,
// in revision order, followed by the keys that no longer exist.
func (v *view[T]) replace(t *table[T]) []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	for key, e := range v.fetchedDuringLoad {
		t.put(key, e)
	}
	v.fetchedDuringLoad = nil
	old := v.table
	v.table = t
	v.wakeLocked()
	var changed, vanished []string
	for key, e := range t.entries {
		before := old.entries[key]
		stillAbsent := before == nil && e.State == Absent
		alreadyAnnounced := before != nil && v.codec.equalEntries(before, e) && !old.unannounced[key]
		if stillAbsent || alreadyAnnounced {
			continue
		}
		changed = append(changed, key)
	}
	for key, e := range old.entries {
		if t.entries[key] == nil && (e.State != Absent || old.unannounced[key]) {
			vanished = append(vanished, key)
		}
	}
	slices.SortFunc(changed, func(a, b string) int {
		return int(int64(t.entries[a].Revision) - int64(t.entries[b].Revision))
	})
	slices.Sort(vanished)
	return append(changed, vanished...)
}

func (v *view[T]) wakeLocked() {
	for w := range v.waiters {
		if v.table.revision >= w.revision {
			close(w.done)
			delete(v.waiters, w)
		}
	}
}

// await blocks until the view has reached revision.
func (v *view[T]) await(ctx context.Context, revision uint64) error {
	v.mu.Lock()
	if v.table.revision >= revision {
		v.mu.Unlock()
		return nil
	}
	w := &waiter{revision: revision, done: make(chan struct{})}
	v.waiters[w] = struct{}{}
	v.mu.Unlock()
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
		v.mu.Lock()
		delete(v.waiters, w)
		v.mu.Unlock()
		return ctx.Err()
	}
}

// noIndex is an Index that does nothing.
type noIndex[T any] struct{}

func (noIndex[T]) Put(string, T)  {}
func (noIndex[T]) Drop(string, T) {}
