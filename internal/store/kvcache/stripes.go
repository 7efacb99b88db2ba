package kvcache

import (
	"context"
	"hash/maphash"
)

// stripedLock locks by key, so that this process's writes to one key do not force each other to
// retry. Writes from other processes are handled by the compare-and-swap alone.
type stripedLock struct {
	seed  maphash.Seed
	slots [64]chan struct{}
}

func newStripedLock() stripedLock {
	s := stripedLock{seed: maphash.MakeSeed()}
	for i := range s.slots {
		s.slots[i] = make(chan struct{}, 1)
	}
	return s
}

// lock waits for the key's lock, or until ctx ends. The returned function unlocks.
func (s *stripedLock) lock(ctx context.Context, key string) (unlock func(), err error) {
	slot := s.slots[maphash.String(s.seed, key)%uint64(len(s.slots))]
	select {
	case slot <- struct{}{}:
		return func() { <-slot }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
