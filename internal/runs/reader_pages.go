package runs

import (
	"context"
	"maps"
	"strconv"
	"time"

	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxTextReads limits concurrent reads of chunks, and maxForwardedReads the pages that a node
	// awaits from the owner. More could exceed max_pending, which closes the connection.
	maxTextReads      = 8
	maxForwardedReads = 8

	// pageBytes is the size at which a page of a reply is full.
	pageBytes = text.TailBytes
	// Readers of a long text share up to cachedPages pages, each for pageCacheTime.
	cachedPages   = 96
	pageCacheTime = 5 * time.Second
	// pageStep rounds page sizes, so that the pages of different readers begin at the same chunks.
	pageStep = 8 << 10
)

var errTextChanged = status.ErrUnavailable.Withf("the run's text was replaced while it was read: get the run again, without the cursor")

// textView identifies the text that a reply describes.
type textView struct {
	generation string
	replace    bool   // parts may have been replaced
	upTo       uint64 // sequence of the last chunk
}

type pageKey struct {
	*catalog.Entry
	view     textView
	after    uint64
	maxBytes int
}

// textPage is the current text in a range of chunks. It is immutable.
type textPage struct {
	parts  map[string]string
	last   uint64 // sequence of its last chunk
	readAt time.Time
}

// page returns the current text from the chunks in (after, view.upTo], up to about maxBytes. The
// cursor is empty on the last page.
func (rd *reader) page(
	ctx context.Context, r *run, view textView, after uint64, maxBytes int,
) (parts map[string]string, cursor string, err error) {
	p := textPage{parts: map[string]string{}, last: after}
	maxBytes -= maxBytes % pageStep
	if after < view.upTo && maxBytes > 0 {
		if p, err = rd.sharedPage(ctx, r, view, after, maxBytes); err != nil {
			return nil, "", err
		}
	}
	if p.last < view.upTo {
		cursor = strconv.FormatUint(p.last, 10) + "-" + strconv.FormatUint(view.upTo, 10)
	}
	return maps.Clone(p.parts), cursor, nil
}

// sharedPage is readPage with a cache of full pages.
func (rd *reader) sharedPage(ctx context.Context, r *run, view textView, after uint64, maxBytes int) (textPage, error) {
	key := pageKey{r.Entry, view, after, maxBytes}
	if !view.replace {
		key.view.upTo = 0 // later chunks do not change a full page
	}
	if err := rd.storage.textReads.Acquire(ctx, 1); err != nil {
		return textPage{}, err
	}
	defer rd.storage.textReads.Release(1)
	rd.table.mu.Lock()
	p, ok := rd.pages[key]
	ok = ok && p.last <= view.upTo && !r.Evicted
	rd.table.mu.Unlock()
	if ok {
		return p, nil
	}
	p, err := rd.readPage(ctx, r, view, after, maxBytes)
	rd.table.mu.Lock()
	defer rd.table.mu.Unlock()
	if err == nil && p.last < view.upTo {
		if rd.pages == nil || len(rd.pages) >= cachedPages {
			rd.pages = map[pageKey]textPage{}
		}
		rd.pages[key] = p
	}
	return p, err
}

// expirePagesLocked drops old pages from the cache.
func (rd *reader) expirePagesLocked(now time.Time) {
	maps.DeleteFunc(rd.pages, func(_ pageKey, p textPage) bool { return now.Sub(p.readAt) > pageCacheTime })
}

func (rd *reader) readPage(ctx context.Context, r *run, view textView, after uint64, maxBytes int) (_ textPage, err error) {
	var page text.Page
	if view.replace {
		err = rd.store.Chunks(ctx, r.key(), view.generation, view.upTo-1, func(last journal.StoredChunk) bool {
			page.Starts = last.Chunk.Starts
			return false
		})
	}
	if err == nil {
		err = rd.store.Chunks(ctx, r.key(), view.generation, after, func(c journal.StoredChunk) bool {
			if c.Seq <= view.upTo {
				page.Add(c.Chunk, c.Bytes)
				after = c.Seq
			}
			return page.Bytes < maxBytes && c.Seq < view.upTo
		})
	}
	if err == nil && after < view.upTo && page.Bytes < maxBytes {
		err = rd.whyMissing(r)
	}
	return textPage{page.Parts(), after, time.Now()}, err
}

// whyMissing returns the error for chunks that were purged while they were read.
func (rd *reader) whyMissing(r *run) error {
	rd.table.mu.Lock()
	defer rd.table.mu.Unlock()
	current := rd.table.loaded[r.Entry] // r may be a copy from before a restart
	replacedSince := current != nil && current.generation != ""
	if !r.Deleted && !r.Evicted && (r.generation != "" || replacedSince) {
		return errTextChanged
	}
	return state.NotFoundError(r.ID)
}
