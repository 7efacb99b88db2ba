package filestore

import (
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/avl"
	"github.com/nats-io/nats-server/v2/server/stree"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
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
// file uses are those of that version.
const faultyVersion = "2.15.3"

// repairInterval is about the longest that the fault can delay a write.
const repairInterval = 100 * time.Millisecond

// Repairer keeps the per-subject indexes of one server correct. It is safe for concurrent use.
type Repairer struct {
	srv   *server.Server
	tasks lifecycle.Group

	mu       sync.Mutex                     // guards accounts, and is held during a pass
	accounts map[string]map[string]*watched // by account and stream
}

// StartRepairer starts a Repairer for the streams of the accounts. The server need not be running
// yet.
func StartRepairer(srv *server.Server, accounts ...string) *Repairer {
	r := &Repairer{srv: srv, accounts: map[string]map[string]*watched{}}
	if server.VERSION != faultyVersion {
		return r
	}
	for _, account := range accounts {
		r.accounts[account] = nil
	}
	r.tasks.Go(func() {
		for pause.UntilAligned(r.tasks.Done(), repairInterval) {
			r.Repair()
		}
	})
	return r
}

// Stop returns when the Repairer's goroutine has ended.
func (r *Repairer) Stop() { r.tasks.Stop() }

// Repair corrects the indexes for every removal so far.
func (r *Repairer) Repair() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for account, known := range r.accounts {
		// Whoever has the account's locks may be waiting for the stream that needs the repair.
		if stores, ok := storesOf(r.srv, account, (*sync.RWMutex).TryRLock); ok {
			r.accounts[account] = watch(stores, known)
		}
		for _, w := range r.accounts[account] {
			w.repair()
		}
	}
}

// watched is a store, as the previous pass saw it.
type watched struct {
	store             server.StreamStore
	messages, lastSeq uint64
	blocks            map[any]*block // by the server's pointer
}

func watch(stores map[string]server.StreamStore, known map[string]*watched) map[string]*watched {
	all := make(map[string]*watched, len(stores))
	for name, store := range stores {
		if w := known[name]; w != nil && w.store == store {
			all[name] = w
		} else if store.Type() == server.FileStorage {
			all[name] = &watched{store: store}
		}
	}
	return all
}

func (w *watched) repair() {
	var state server.StreamState
	w.store.FastState(&state)
	if state.Msgs == w.messages && state.LastSeq == w.lastSeq {
		return
	}
	w.messages, w.lastSeq, w.blocks = state.Msgs, state.LastSeq, w.fullBlocks()
	for _, b := range w.blocks {
		b.repair(w.store)
	}
}

// fullBlocks returns every block but the last, which is never compacted.
func (w *watched) fullBlocks() map[any]*block {
	store := reflect.ValueOf(w.store)
	mu, list := fieldAs[sync.RWMutex](store, "mu"), field(store, "blks")
	mu.RLock()
	defer mu.RUnlock()
	blocks := make(map[any]*block, list.Len())
	for i := range list.Len() - 1 {
		mb := list.Index(i).Interface()
		blocks[mb] = w.blocks[mb]
		if blocks[mb] == nil {
			blocks[mb] = newBlock(reflect.ValueOf(mb))
		}
	}
	return blocks
}

// block points into a msgBlock of the server.
type block struct {
	mu          *sync.RWMutex // guards deleted and subjects
	first, last *uint64       // atomic
	deleted     *avl.SequenceSet
	subjects    **stree.SubjectTree[server.SimpleState] // nil while the index is not loaded

	// While the block ended at checkedLast, no entry ended after checkedEnd.
	checkedLast, checkedEnd uint64
}

func newBlock(mb reflect.Value) *block {
	return &block{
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
	first, last := atomic.LoadUint64(b.first), atomic.LoadUint64(b.last)
	end = last
	if last == b.checkedLast {
		end = b.checkedEnd
	}
	for end >= first && b.deleted.Exists(end) {
		end--
	}
	if end < first || last == b.checkedLast && end == b.checkedEnd {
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
		b.checkedLast, b.checkedEnd = last, end
	}
	return end, faulty
}
