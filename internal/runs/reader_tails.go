package runs

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// Readers share the ends of up to cachedTails texts, until nobody has asked for tailCacheTime.
const (
	cachedTails   = 16
	tailCacheTime = 30 * time.Second
)

type tailKey struct {
	*catalog.Entry
	generation string
}

// sharedTails holds the ends of a text, up to the chunk at last.
type sharedTails struct {
	usedAt time.Time // guarded by table.mu

	lock  *semaphore.Weighted // guards the fields below; it is taken before storage.textReads
	tails *text.Tails
	last  uint64
}

// addTails adds the end of each part to a reply. ends may be nil. Every chunk is then read, because a short
// part can be in any of them.
func (rd *reader) addTails(ctx context.Context, reply *status.Run, r *run, view textView, ends *text.Ends, maxBytes int) error {
	shared := rd.sharedTailsOf(tailKey{r.Entry, view.generation})
	if err := shared.lock.Acquire(ctx, 1); err != nil {
		return err
	}
	defer shared.lock.Release(1)
	current := shared
	if shared.last > view.upTo { // a later reader has overtaken this one
		current = &sharedTails{tails: text.NewTails(text.TailBytes)}
	}
	if err := rd.advance(ctx, r, view, ends, current); err != nil {
		return err
	}
	reply.Parts, reply.Omitted = current.tails.Parts(maxBytes)
	reply.PartCategories = text.Parts(reply.PartCategories).With(current.tails.Categories(), math.MaxInt)
	reply.PartOrder = orderOf(reply.Parts, reply.PartOrder)
	return nil
}

// orderOf returns the names of the parts: those of written in its order, and then the others.
func orderOf(parts map[string]string, written []string) []string {
	names := slices.Sorted(maps.Keys(parts))
	rank := func(name string) uint { return uint(slices.Index(written, name)) } // the highest if it is missing
	slices.SortStableFunc(names, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	return names
}

func (rd *reader) sharedTailsOf(key tailKey) *sharedTails {
	rd.table.mu.Lock()
	defer rd.table.mu.Unlock()
	shared := rd.sharedTails[key]
	if shared == nil {
		if rd.sharedTails == nil || len(rd.sharedTails) >= cachedTails {
			rd.sharedTails = map[tailKey]*sharedTails{}
		}
		shared = &sharedTails{lock: semaphore.NewWeighted(1), tails: text.NewTails(text.TailBytes)}
		rd.sharedTails[key] = shared
	}
	shared.usedAt = time.Now()
	return shared
}

// advance reads the chunks that s lacks.
func (rd *reader) advance(ctx context.Context, r *run, view textView, ends *text.Ends, s *sharedTails) error {
	if s.last == view.upTo {
		return nil
	}
	if err := rd.storage.textReads.Acquire(ctx, 1); err != nil {
		return err
	}
	defer rd.storage.textReads.Release(1)
	source := rd.chunkSource(ctx, r, view.generation)
	if s.last == 0 && ends != nil && ends.UpTo == view.upTo {
		if tails, ok := ends.Read(source); ok {
			s.tails = tails
			s.last = ends.UpTo
		}
	}
	return source(s.last, view.upTo, func(c text.Chunk, seq uint64) {
		s.tails.Add(c)
		s.last = seq
	})
}

func (rd *reader) chunkSource(ctx context.Context, r *run, generation string) text.ChunkSource {
	return func(after, upTo uint64, visit func(text.Chunk, uint64)) error {
		if after == upTo {
			return nil
		}
		err := rd.store.Chunks(ctx, r.key(), generation, after, func(c journal.StoredChunk) bool {
			if c.Damaged || c.Seq > upTo {
				return false
			}
			visit(c.Chunk, c.Seq)
			after = c.Seq
			return after < upTo
		})
		if err == nil && after != upTo {
			return rd.whyMissing(r)
		}
		return err
	}
}

// expireTailsLocked drops unused ends from the cache.
func (rd *reader) expireTailsLocked(now time.Time) {
	maps.DeleteFunc(rd.sharedTails, func(key tailKey, s *sharedTails) bool {
		return key.Deleted || now.Sub(s.usedAt) > tailCacheTime
	})
}
