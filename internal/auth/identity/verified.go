package identity

import (
	"crypto/sha256"
	"sync"
	"time"
)

// entryBytes is about what a verified token takes beside its user's id and its own: the key of the
// map, the entry, and the room that a map leaves.
const entryBytes = 256

// verified remembers which tokens were found good, by their hash. A token is verified
// when it logs in, and again for each decision about it.
//
// When the memory is full, what was not asked for since it was half full is dropped:
// two generations, without a list to keep in order.
type verified struct {
	half int // bytes of one generation

	mu         sync.Mutex // guards what follows
	young, old map[[sha256.Size]byte]entry
	bytes      int // of young
}

type entry struct {
	who Identity
	by  *held
}

func newVerified(bytes int) *verified {
	return &verified{half: bytes / 2, young: map[[sha256.Size]byte]entry{}}
}

// get is what the token was found to be, if that still holds.
func (v *verified) get(token [sha256.Size]byte, now time.Time) (Identity, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	e, there := v.young[token]
	if !there {
		if e, there = v.old[token]; !there {
			return Identity{}, false
		}
		delete(v.old, token)
	}
	if e.by.retired.Load() || !now.Before(e.who.Expires) {
		v.dropLocked(token, e)
		return Identity{}, false
	}
	v.putLocked(token, e)
	return e.who, true
}

func (v *verified) put(token [sha256.Size]byte, e entry) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.putLocked(token, e)
}

func (v *verified) putLocked(token [sha256.Size]byte, e entry) {
	if _, there := v.young[token]; there {
		return
	}
	if v.bytes += e.bytes(); v.bytes > v.half {
		v.old, v.young = v.young, map[[sha256.Size]byte]entry{}
		v.bytes = e.bytes()
	}
	v.young[token] = e
}

func (v *verified) dropLocked(token [sha256.Size]byte, e entry) {
	if _, there := v.young[token]; there {
		delete(v.young, token)
		v.bytes -= e.bytes()
	}
}

func (e entry) bytes() int { return entryBytes + len(e.who.User) + len(e.who.TokenID) }
