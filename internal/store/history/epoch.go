package history

import (
	"context"
	"strconv"
	"sync/atomic"
	"time"
)

// EpochKey is the metadata key that overrides a stream's epoch: to keep it in a restore, or to
// change it after a power cut.
const EpochKey = "statuswire_epoch"

// EpochOf names a life of the stream by when it was made. Sequences of two lives
// have nothing to do with each other, and only this tells them apart. The time
// stays as it is over restarts and changes of the configuration, and all replicas have
// the same one; a stream that is put back from a backup is made at another (nats-server
// 2.15.2), so that its metadata say which life it goes on with. "" is unknown.
func EpochOf(created time.Time, metadata map[string]string) string {
	if epoch := metadata[EpochKey]; epoch != "" {
		return epoch
	}
	if created.IsZero() {
		return ""
	}
	return strconv.FormatInt(created.UnixNano(), 36)
}

// EpochFresh is for how long an epoch that was read is taken for the one of now.
const EpochCacheTTL = time.Second

// knownEpoch is the epoch that was last read. Safe for concurrent use.
type epochCache struct {
	latest     atomic.Pointer[cachedEpoch]
	refreshing atomic.Bool
}

type cachedEpoch struct {
	epoch string
	at    time.Time
}

func (k *epochCache) set(epoch string) { k.latest.Store(&cachedEpoch{epoch, time.Now()}) }

// Epoch is an epoch that the stream had before now, and as a rule still has. Who
// reads afterwards can say that what it has read is of this one: if it is of a
// later one, its place will be refused, which loses nothing. The other way round, a
// place of the old stream would be taken for one of the new. So the last one that was read
// will do while the stream has no leader, who could say it.
func (r *Reader) Epoch(ctx context.Context) (string, error) {
	cached := r.epoch.latest.Load()
	if cached != nil {
		if time.Since(cached.at) < EpochCacheTTL || !r.epoch.refreshing.CompareAndSwap(false, true) {
			return cached.epoch, nil // somebody else asks already
		}
		defer r.epoch.refreshing.Store(false)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, minHedgeDelay)
		defer cancel()
	}
	state, err := r.streamState(ctx, "")
	if err != nil && cached != nil {
		return cached.epoch, nil
	}
	return state.epoch, err
}
