package diskspace

import (
	"math"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// The reserve is a part of the disk, within limits.
const (
	partOfDisk = 1024
	minBytes   = 512 << 10
	maxBytes   = 16 << 20
)

const (
	// tombstoneBytes is what a purge may write for each message.
	tombstoneBytes = 30
	// marginBytes is left for the writes that precede a purge.
	marginBytes = 64 << 10
)

// AwaitFull measures often enough to notice another program that writes at fillRate.
const (
	fillRate    = 2 << 30 // bytes per second
	minInterval = 5 * time.Millisecond
	maxInterval = 100 * time.Millisecond
)

// Reserve tells when a disk counts as full, which is a little before it is.
//
// nats-server 2.15.4 deadlocks if a purge can write only a part of its tombstones: PurgeEx
// takes the store's lock again. So does the compaction of a Raft log. Any other write fails cleanly. So
// writes stop while a reserve is still free, and a purge is sent only if its tombstones fit. Package
// engine applies these rules: see ADR 0013.
//
// It is safe for concurrent use.
type Reserve struct {
	measure func() (Space, bool)
	full    atomic.Bool
}

// NewReserve returns a Reserve. A disk whose space is unknown never counts as full.
func NewReserve(measure func() (s Space, known bool)) *Reserve { return &Reserve{measure: measure} }

// Check measures the disk, and returns ENOSPC if it counts as full. That lasts until twice the reserve
// is free, so that writes do not stop and resume all the time.
func (g *Reserve) Check() error {
	if g.spareBytes() < 0 {
		return syscall.ENOSPC
	}
	return nil
}

// Purgeable returns how many messages one purge may remove now. It may use half of the free space, so a
// deletion can make room on a disk that counts as full.
func (g *Reserve) Purgeable() uint64 {
	space, known := g.measure()
	if !known {
		return math.MaxUint64
	}
	return uint64(max(space.Free-marginBytes, 0)) / 2 / tombstoneBytes
}

// AwaitFull returns true once the disk counts as full, or false when done is closed.
func (g *Reserve) AwaitFull(done <-chan struct{}) bool {
	for {
		spare := g.spareBytes()
		if spare < 0 {
			return true
		}
		timeToFill := time.Duration(min(spare, fillRate)) * time.Second / fillRate
		if !pause.UntilAligned(done, min(max(timeToFill, minInterval), maxInterval)) {
			return false
		}
	}
}

// spareBytes returns how much can be written before the disk counts as full. It is negative from then on.
func (g *Reserve) spareBytes() int64 {
	space, known := g.measure()
	if !known {
		return fillRate
	}
	needed := min(max(space.Size/partOfDisk, minBytes), maxBytes)
	if g.full.Load() {
		needed *= 2
	}
	spare := space.Free - needed
	g.full.Store(spare < 0)
	return spare
}
