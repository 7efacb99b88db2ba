package history

import (
	"cmp"
	"context"
	"maps"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

// The keys of a stream's metadata. Release 0.9 reads only the first, and so agrees on the current epoch.
const (
	// EpochKey has the current epoch. Without it, that derives from the stream's creation time, which is
	// the same on all replicas and survives restarts and configuration changes.
	EpochKey = "statuswire_epoch"
	// startsKey has the list of starts. It counts only if it ends with the current epoch.
	startsKey = "statuswire.starts"
	// CreatedKey has the epoch that derived from the creation time when the list began. A stream that is
	// re-created from a copy of its configuration has another, and ignores the other two keys. A restore
	// drops this key, because it changes the creation time.
	CreatedKey = "statuswire.starts_created"
)

// CurrentEpoch returns the epoch that clients are given with a stream's sequences, or "" if it is unknown.
func CurrentEpoch(created time.Time, metadata map[string]string) string {
	var ofCreation string
	if !created.IsZero() {
		ofCreation = strconv.FormatInt(created.UnixNano(), 36)
	}
	if recorded := metadata[CreatedKey]; recorded != "" && recorded != ofCreation {
		return ofCreation
	}
	return cmp.Or(metadata[EpochKey], ofCreation)
}

// StartsOf returns a stream's list of starts.
func StartsOf(created time.Time, metadata map[string]string) *streampos.Starts {
	return streampos.ParseStarts(metadata[startsKey], CurrentEpoch(created, metadata))
}

// WithStarts returns a copy of metadata that stores a list of starts, or none if s is nil.
func WithStarts(metadata map[string]string, s *streampos.Starts) map[string]string {
	result := map[string]string{}
	maps.Copy(result, metadata)
	delete(result, EpochKey)
	delete(result, startsKey)
	delete(result, CreatedKey)
	if s != nil {
		result[EpochKey] = s.Current()
		result[startsKey] = s.String()
	}
	return result
}

// EpochOf returns the lasting identity of a stream, or "" if it is unknown. Restarts and restores keep
// it. Sequences from different identities are unrelated.
func EpochOf(created time.Time, metadata map[string]string) string {
	return StartsOf(created, metadata).Stream()
}

// EpochCacheTTL is how long a cached epoch is assumed to be current.
const EpochCacheTTL = time.Second

// epochCache holds the most recently read epoch. It is safe for concurrent use.
type epochCache struct {
	latest     atomic.Pointer[cachedEpoch]
	refreshing atomic.Bool
}

type cachedEpoch struct {
	starts *streampos.Starts
	at     time.Time
}

func (c *epochCache) set(s *streampos.Starts) { c.latest.Store(&cachedEpoch{s, time.Now()}) }

// Starts returns the list of starts that was read last, or nil. It is at least as recent as the epoch of
// any result so far.
func (r *Reader) Starts() *streampos.Starts {
	if cached := r.epoch.latest.Load(); cached != nil {
		return cached.starts
	}
	return nil
}

// OnUnlistedEpoch registers f to receive each epoch of a query that the list of starts lacks. f must not
// block. Call it before the first read.
func (r *Reader) OnUnlistedEpoch(f func(epoch string, starts *streampos.Starts)) { r.onUnlisted = f }

// renewEpoch moves the replay to the current epoch if its position is valid, and reports whether it did.
func (p *Replay) renewEpoch(starts *streampos.Starts) bool {
	if starts == nil || p.epoch == starts.Current() {
		return false
	}
	if !starts.Lists(p.epoch) && p.r.onUnlisted != nil {
		p.r.onUnlisted(p.epoch, starts)
	}
	held := p.highestPosition()
	if p.end != math.MaxUint64 { // a client that pages backward has what follows
		held = max(held, p.end)
	}
	if !starts.Accepts(p.epoch, held) && !(p.keepsEpoch && starts.AcceptsKept(p.epoch, held)) {
		return false
	}
	p.epoch = starts.Current()
	return true
}

// Epoch returns the stream's current epoch, or possibly an earlier one. It is safe to label
// data read afterwards with it: if the data belongs to a later epoch, the position is later
// rejected, and nothing is lost. The opposite mistake would treat a position in the old stream
// as one in the new. The cached epoch is therefore returned while the stream has no leader to
// ask.
func (r *Reader) Epoch(ctx context.Context) (string, error) {
	cached := r.epoch.latest.Load()
	if cached != nil {
		if time.Since(cached.at) < EpochCacheTTL || !r.epoch.refreshing.CompareAndSwap(false, true) {
			return cached.starts.Current(), nil // still fresh, or another caller is refreshing it
		}
		defer r.epoch.refreshing.Store(false)
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, minHedgeDelay)
		defer cancel()
	}
	state, err := r.streamState(ctx, "")
	if err != nil && cached != nil {
		return cached.starts.Current(), nil
	}
	return state.epoch, err
}
