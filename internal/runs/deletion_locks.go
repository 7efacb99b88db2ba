package runs

import (
	"sync"
	"sync/atomic"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/status"
)

// deletionLocks keep starts and deletions apart. A deletion excludes the starts of its conversation
// while it chooses its runs. While it waits for storage, it excludes only the starts of those ids.
type deletionLocks struct {
	mu    sync.Mutex // guards inUse and its users
	inUse map[status.ConversationID]*deletionLock
}

// deletionLock is the lock of one conversation.
type deletionLock struct {
	users    int
	deleteMu sync.Mutex                          // held during a deletion
	startMu  sync.RWMutex                        // held by a deletion until narrowTo, and for reading by a start
	purging  atomic.Pointer[map[string]struct{}] // the ids given to narrowTo
}

func (all *deletionLocks) use(c status.ConversationID) (l *deletionLock, done func()) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.inUse == nil {
		all.inUse = map[status.ConversationID]*deletionLock{}
	}
	if all.inUse[c] == nil {
		all.inUse[c] = &deletionLock{}
	}
	l = all.inUse[c]
	l.users++
	return l, func() {
		all.mu.Lock()
		defer all.mu.Unlock()
		l.users--
		if l.users == 0 {
			delete(all.inUse, c)
		}
	}
}

// lockForStart keeps a run from being deleted while a request creates it, or changes it after its end.
func (all *deletionLocks) lockForStart(k journal.Key) (unlock func()) {
	l, done := all.use(k.Conversation)
	l.startMu.RLock()
	if l.isPurging(k.Run) {
		l.startMu.RUnlock()
		l.deleteMu.Lock() // waits for the deletion to end
		l.startMu.RLock()
		l.deleteMu.Unlock()
	}
	return func() {
		l.startMu.RUnlock()
		done()
	}
}

// lockForDeletion waits for the starts and the deletion that are in progress in a conversation.
func (all *deletionLocks) lockForDeletion(c status.ConversationID) (l *deletionLock, unlock func()) {
	l, done := all.use(c)
	l.deleteMu.Lock()
	l.startMu.Lock()
	return l, func() {
		narrowedTo := l.purging.Swap(nil)
		if narrowedTo == nil { // otherwise narrowTo has released startMu
			l.startMu.Unlock()
		}
		l.deleteMu.Unlock()
		done()
	}
}

// narrowTo lets all starts continue, except those of some runs. A deletion may call it once.
func (l *deletionLock) narrowTo(entries ...*catalog.Entry) {
	ids := make(map[string]struct{}, len(entries))
	for _, e := range entries {
		ids[e.ID] = struct{}{}
	}
	l.purging.Store(&ids)
	l.startMu.Unlock()
}

func (l *deletionLock) isPurging(id string) (found bool) {
	if ids := l.purging.Load(); ids != nil {
		_, found = (*ids)[id]
	}
	return found
}
