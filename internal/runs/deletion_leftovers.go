package runs

import (
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/status"
)

// leftoversWait is how long a starting server waits for leftovers to be deleted.
const leftoversWait = 2 * time.Second

// leftovers finishes the deletions of runs at the beginning of a term. A status that nats-server 2.15.3
// or earlier has deleted can return after any later crash: see package cutoff.
type leftovers struct {
	*term
	running sync.WaitGroup
}

// start takes the tombstones that recovery has found, oldest first. It begins with the newest, which a
// crash is most likely to have affected. Statuses after lastSeq may belong to new runs with the same ids.
func (l *leftovers) start(tombstones []journal.Key, lastSeq uint64) (finished <-chan struct{}) {
	var conversations []status.ConversationID
	runs := map[status.ConversationID]map[string]bool{}
	for _, key := range slices.Backward(tombstones) {
		if runs[key.Conversation] == nil {
			runs[key.Conversation] = map[string]bool{}
			conversations = append(conversations, key.Conversation)
		}
		runs[key.Conversation][key.Run] = true
	}
	done := make(chan struct{})
	l.running.Go(func() {
		defer close(done)
		for _, c := range conversations {
			err := l.delete(c, runs[c], lastSeq)
			if l.ctx.Err() != nil {
				return
			}
			if err != nil {
				l.deps.Logger.Warn("failed to finish the deletion of runs; the next start tries again",
					"conversation", string(c), "error", err)
			}
		}
	})
	return done
}

func (l *leftovers) delete(c status.ConversationID, runs map[string]bool, lastSeq uint64) error {
	found, err := l.store.FindLeftovers(l.ctx, c, runs, lastSeq)
	if err != nil || len(found) == 0 {
		return err
	}
	l.deps.Logger.Warn("deleting statuses of deleted runs that are still stored", "conversation", string(c), "statuses", len(found))
	manager, err := l.deps.ConnectManager()
	if err != nil {
		return err
	}
	defer manager.Close()
	return l.store.DeleteStatuses(l.ctx, manager, c, found)
}
