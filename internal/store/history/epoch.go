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

// EpochOf returns the epoch of a stream, or "" if it is unknown. Sequences from different
// epochs are unrelated.
//
// The epoch derives from the creation time, which is the same on all replicas and survives
// restarts and configuration changes. A restored stream gets a new creation time (nats-server
// 2.15.2), so its metadata names the epoch that it continues.
func EpochOf(created time.Time, metadata map[string]string) string {
	if epoch := metadata[EpochKey]; epoch != "" {
		return epoch
	}
	if created.IsZero() {
		return ""
	}
	return strconv.FormatInt(created.UnixNano(), 36)
}

// EpochCacheTTL is how long a cached epoch is assumed to be current.
const EpochCacheTTL = time.Second

// epochCache holds the most recently read epoch. It is safe for concurrent use.
type epochCache struct {
	latest     atomic.Pointer[cachedEpoch]
	refreshing atomic.Bool
}

type cachedEpoch struct {
	epoch string
	at    time.Time
}

func (c *epochCache) set(epoch string) { c.latest.Store(&cachedEpoch{epoch, time.Now()}) }

// Epoch returns the stream's current epoch, or possibly an earlier one. It is safe to label
// data read afterwards with it: if the data belongs to a later epoch, the position is later
// rejected, and nothing is lost. The opposite mistake would treat a position in the old stream
// as one in the new. The cached epoch is therefore returned while the stream has no leader to
// ask.
func (r *Reader) Epoch(ctx context.Context) (string, error) {
	cached := r.epoch.latest.Load()
	if cached != nil {
		if time.Since(cached.at) < EpochCacheTTL || !r.epoch.refreshing.CompareAndSwap(false, true) {
			return cached.epoch, nil // still fresh, or another caller is refreshing it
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
