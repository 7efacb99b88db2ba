package kvcache

import (
	"maps"
	"slices"
	"sync"
)

const (
	// maxOrderEdits is how many keys are inserted or removed in place between two listings. After
	// more, as in an import, sorting once is cheaper.
	maxOrderEdits = 1000
	// scanChunk is how many entries a search reads before it releases the lock for writers.
	scanChunk = 2048
)

// sortedKeys keeps a table's live keys sorted, as long as they are being listed. Writers hold
// the view's write lock; readers hold its read lock and mu.
type sortedKeys struct {
	mu    sync.Mutex
	keys  []string // nil until they are needed
	edits int
}

// set adds or removes a key.
func (k *sortedKeys) set(key string, live bool) {
	k.edits++
	if k.keys == nil || k.edits > maxOrderEdits {
		k.keys = nil
		return
	}
	switch i, found := slices.BinarySearch(k.keys, key); {
	case live && !found:
		k.keys = slices.Insert(k.keys, i, key)
	case !live && found:
		k.keys = slices.Delete(k.keys, i, i+1)
	}
}

// keysAfter returns the live keys above after, valid while the view's read lock is held.
func (t *table[T]) keysAfter(after string) []string {
	o := &t.sorted
	o.mu.Lock()
	defer o.mu.Unlock()
	o.edits = 0
	if o.keys == nil {
		all := slices.AppendSeq(make([]string, 0, len(t.entries)), maps.Keys(t.entries))
		o.keys = slices.DeleteFunc(all, func(key string) bool { return t.entries[key].State != Live })
		slices.Sort(o.keys)
	}
	start, found := slices.BinarySearch(o.keys, after)
	if found {
		start++
	}
	return o.keys[start:]
}

// Find returns up to limit live values after the given key that satisfy match, in key order.
// match must not call the bucket's methods.
func (b *Bucket[T]) Find(after string, limit int, match func(T) bool) []T {
	return b.view.find(after, limit, match)
}

func (v *view[T]) page(after string, limit int) []T {
	return v.find(after, limit, func(T) bool { return true })
}

func (v *view[T]) find(after string, limit int, match func(T) bool) []T {
	list := []T{}
	for more := true; more && len(list) < limit; {
		v.mu.RLock()
		keys := v.table.keysAfter(after)
		more = len(keys) > scanChunk
		for _, after = range keys[:min(len(keys), scanChunk)] {
			if value := v.table.entries[after].Value; match(value) {
				if list = append(list, value); len(list) == limit {
					break
				}
			}
		}
		v.mu.RUnlock()
	}
	return list
}
