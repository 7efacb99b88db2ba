package filestore

import (
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/avl"
	"github.com/nats-io/nats-server/v2/server/stree"
)

// Each block of a stream has an index with the first and last sequence of every subject. After a
// deletion, the server corrects an entry when it next needs it. But compaction cuts deleted messages
// off the end of a block, and recalculateForSubj gives up on an entry that ends beyond the block.
// Lookups of the subject's last message then fail, and a write that exceeds the per-subject limit
// retries forever with the stream locked.
//
// Any removal that is not oldest first can lead there: the deletion of a run, the acknowledgement
// of a webhook, and their replay on a follower or after a crash. No order of requests avoids it,
// because a deletion can compact its block at once. So the entries are corrected here. The endless
// write releases the locks of the store on every try, so a correction also ends one that has begun.

// faultyVersion is the only supported nats-server with the fault. The private fields that this
// file uses are those of that version; canRepair checks them.
const faultyVersion = "2.15.3"

func (w *watched) repair() {
	var state server.StreamState
	w.store.FastState(&state)
	if state.Msgs == w.messages && state.LastSeq == w.lastSeq {
		return
	}
	w.messages = state.Msgs
	w.lastSeq = state.LastSeq
	w.updateBlocks()
	for _, b := range w.blocks {
		b.repair(w.store)
	}
}

// updateBlocks lists every block but the last, which is never compacted. The server removes blocks
// anywhere, but adds them only at the end.
func (w *watched) updateBlocks() {
	store := reflect.ValueOf(w.store)
	mu := fieldAs[sync.RWMutex](store, "mu")
	list := field(store, "blks")
	mu.RLock()
	defer mu.RUnlock()
	kept := 0
	full := list.Len() - 1
	w.blocks = slices.DeleteFunc(w.blocks, func(b *block) bool {
		if kept >= full || b.address != list.Index(kept).Pointer() {
			return true
		}
		kept++
		return false
	})
	for i := kept; i < full; i++ {
		w.blocks = append(w.blocks, newBlock(list.Index(i)))
	}
}

// block points into a msgBlock of the server.
type block struct {
	address     uintptr
	mu          *sync.RWMutex // guards deleted and subjects
	first, last *uint64       // atomic
	deleted     *avl.SequenceSet
	subjects    **stree.SubjectTree[server.SimpleState] // nil while the index is not loaded

	// While the block ended at checkedLast, no entry ended after checkedEnd.
	checkedLast, checkedEnd uint64
}

func newBlock(mb reflect.Value) *block {
	return &block{
		address:  mb.Pointer(),
		mu:       fieldAs[sync.RWMutex](mb, "mu"),
		first:    fieldAs[uint64](field(mb, "first"), "seq"),
		last:     fieldAs[uint64](field(mb, "last"), "seq"),
		deleted:  fieldAs[avl.SequenceSet](mb, "dmap"),
		subjects: fieldAs[*stree.SubjectTree[server.SimpleState]](mb, "fss"),
	}
}

// repair makes every entry end at the block's last remaining message, or before it. That usually
// happens before the compaction.
func (b *block) repair(store server.StreamStore) {
	b.mu.RLock()
	end, faulty := b.check()
	b.mu.RUnlock()
	for len(faulty) > 0 {
		subject, err := store.SubjectForSeq(end) // takes b.mu
		b.mu.Lock()
		read := end
		end, faulty = b.check()
		if end == read && err == nil {
			for name, entry := range faulty {
				entry.Last = end
				// If this is set, the server looks for the subject's last message below Last.
				*fieldAs[bool](reflect.ValueOf(entry), "lastNeedsUpdate") = name != subject
			}
		}
		b.mu.Unlock()
		if end == read {
			return
		}
	}
}

// check returns the sequence of the block's last remaining message, and the entries that end after
// it. The caller holds b.mu.
func (b *block) check() (end uint64, faulty map[string]*server.SimpleState) {
	first := atomic.LoadUint64(b.first)
	last := atomic.LoadUint64(b.last)
	end = last
	if last == b.checkedLast {
		end = b.checkedEnd
	}
	for end >= first && b.deleted.Exists(end) {
		end--
	}
	alreadyChecked := last == b.checkedLast && end == b.checkedEnd
	if end < first || alreadyChecked {
		return end, nil
	}
	(*b.subjects).IterFast(func(name []byte, entry *server.SimpleState) bool {
		if entry.Last > end {
			if faulty == nil {
				faulty = map[string]*server.SimpleState{}
			}
			faulty[string(name)] = entry
		}
		return true
	})
	if faulty == nil {
		b.checkedLast = last
		b.checkedEnd = end
	}
	return end, faulty
}
