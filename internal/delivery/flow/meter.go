package flow

import (
	"hash/maphash"
	"time"
)

const (
	// halfLife is how fast a Meter forgets.
	halfLife = 500 * time.Millisecond
	// lightRatio is how many times less than the typical sender a light one sends.
	lightRatio = 3
)

var seed = maphash.MakeSeed()

// Meter tells light senders from heavy ones by their recent cost. The typical sender is that of
// the average status, so many quiet senders do not make a flood look normal. The zero value is
// ready for use. It is not safe for concurrent use.
type Meter struct {
	costs        map[uint64]int64 // by the hash of the sender
	sum, squares int64            // of costs
	halvedAt     time.Time
}

// Add records a status and reports whether its sender is light. It does not retain sender.
func (m *Meter) Add(sender string, cost int, now time.Time) (light bool) {
	if m.costs == nil {
		m.costs = map[uint64]int64{}
		m.halvedAt = now
	}
	if halvings := now.Sub(m.halvedAt) / halfLife; halvings > 0 {
		m.halve(uint(min(halvings, 63)))
		m.halvedAt = now
	}
	key := maphash.String(seed, sender)
	before := m.costs[key]
	after := before + int64(cost)
	m.costs[key] = after
	m.sum += after - before
	m.squares += after*after - before*before
	return lightRatio*after*m.sum <= m.squares
}

func (m *Meter) halve(times uint) {
	m.sum = 0
	m.squares = 0
	for key, cost := range m.costs {
		cost >>= times
		if cost == 0 {
			delete(m.costs, key)
			continue
		}
		m.costs[key] = cost
		m.sum += cost
		m.squares += cost * cost
	}
}
