package filestore

import (
	"reflect"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

// passInterval is about the longest that a faulty index can delay a write, and that a new copy of a
// stream uses the server's own block size.
const passInterval = 100 * time.Millisecond

// Maintainer looks after the stores of one server. It polls, because the server also creates stores
// by itself, for a restore or a new replica. It is safe for concurrent use.
type Maintainer struct {
	srv         *server.Server
	smallBlocks string
	tasks       lifecycle.Group

	mu       sync.Mutex                     // guards accounts, and is held during a pass
	accounts map[string]map[string]*watched // by account and stream
}

// StartMaintainer starts a Maintainer for the streams of the accounts. smallBlocks names the stream
// that gets small blocks. The server need not be running yet.
func StartMaintainer(srv *server.Server, smallBlocks string, accounts ...string) *Maintainer {
	m := &Maintainer{srv: srv, smallBlocks: smallBlocks, accounts: map[string]map[string]*watched{}}
	for _, account := range accounts {
		m.accounts[account] = nil
	}
	m.tasks.Go(func() {
		for pause.UntilAligned(m.tasks.Done(), passInterval) {
			m.Maintain()
		}
	})
	return m
}

// Stop returns when the Maintainer's goroutine has ended.
func (m *Maintainer) Stop() { m.tasks.Stop() }

// Maintain corrects the indexes for every removal so far, and sets the size of the next blocks.
func (m *Maintainer) Maintain() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for account, known := range m.accounts {
		// Whoever has the account's locks may be waiting for the stream that needs the repair.
		if stores, ok := storesOf(m.srv, account, (*sync.RWMutex).TryRLock); ok {
			m.accounts[account] = watch(stores, known)
		}
		for name, w := range m.accounts[account] {
			if w.needsRepair {
				w.repair()
			}
			if name == m.smallBlocks && w.hasBlockSize {
				setBlockSize(w.store)
			}
		}
	}
}

// watched is a store, as the previous pass saw it.
type watched struct {
	store                     server.StreamStore
	needsRepair, hasBlockSize bool // see Unsupported
	messages, lastSeq         uint64
	blocks                    []*block // in the server's order
}

func watch(stores map[string]server.StreamStore, known map[string]*watched) map[string]*watched {
	all := make(map[string]*watched, len(stores))
	for name, store := range stores {
		if w := known[name]; w != nil && w.store == store {
			all[name] = w
		} else if store.Type() == server.FileStorage {
			fields := reflect.TypeOf(store)
			all[name] = &watched{store: store, needsRepair: server.VERSION == faultyVersion && canRepair(fields), hasBlockSize: canSetBlockSize(fields)}
		}
	}
	return all
}
