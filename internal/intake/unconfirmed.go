package intake

import (
	"sync"
	"time"
)

const (
	unconfirmedSlot = 100 * time.Millisecond
	// unconfirmedSlots cover more than the time that it takes to detect a stream failure.
	unconfirmedSlots = 300
)

// unconfirmed counts the recently forwarded statuses that have no reply subject. Nothing tells whether
// they were stored, so after a failure of the stream they may be lost. It is safe for concurrent use.
type unconfirmed struct {
	mu    sync.Mutex // guards slots
	slots [unconfirmedSlots]struct {
		start time.Time
		count uint64
	}
}

func (u *unconfirmed) add(now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	slot := &u.slots[now.UnixNano()/int64(unconfirmedSlot)%unconfirmedSlots]
	if now.Sub(slot.start) >= unconfirmedSlot {
		slot.start = now
		slot.count = 0
	}
	slot.count++
}

// takeSince returns how many were forwarded since about that time, and forgets all.
func (u *unconfirmed) takeSince(since time.Time) (count uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i := range u.slots {
		if u.slots[i].start.Add(unconfirmedSlot).After(since) {
			count += u.slots[i].count
		}
		u.slots[i].count = 0
	}
	return count
}
