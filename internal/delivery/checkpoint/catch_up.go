package checkpoint

import (
	"context"
	"hash/maphash"
	"sync"

	"github.com/nats-io/nats.go/jetstream"
)

// An unchanged checkpoint is not sent again. A node that has missed it, for example in a
// partition, reads it from the stream.

// catchUp applies the other nodes' stored records that have not arrived directly.
func (k *Keeper) catchUp(ctx context.Context, info *jetstream.StreamInfo) error {
	otherNodes := len(info.State.Subjects)
	if info.State.Subjects[subjectRoot+k.node] > 0 {
		otherNodes--
	}
	if otherNodes == 0 {
		k.nextSeq = info.State.LastSeq + 1
		return nil
	}
	missed := newestRecords{}
	defer k.applyOthers(missed) // also a partial result
	handle := func(m storedMessage) {
		_, hasMissed := missed[m.node] // its later messages may delete what was missed
		if m.node != k.node && (hasMissed || !k.received.has(m.Data)) {
			missed.put(m.node, k.validRecords(m))
		}
	}
	return retryRead(ctx, func() error { return k.readUpTo(ctx, info, handle) })
}

// receivedSet remembers the messages that have arrived directly, to save decoding them twice. Each
// has unique contents, because records have versions. It is safe for concurrent use.
type receivedSet struct {
	seed maphash.Seed

	mu            sync.Mutex
	recent, older map[uint64]bool
}

func (r *receivedSet) add(data []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.recent == nil {
		r.recent = map[uint64]bool{}
	}
	r.recent[maphash.Bytes(r.seed, data)] = true
}

func (r *receivedSet) has(data []byte) bool {
	hash := maphash.Bytes(r.seed, data)
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.recent[hash] || r.older[hash]
}

// forgetOlder forgets what was added before its previous call.
func (r *receivedSet) forgetOlder() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.older = r.recent
	r.recent = nil
}
