package runs

import (
	"context"
	"maps"
	"strconv"
	"time"
)

const (
	// maxTextReads limits concurrent reads of chunks, and maxForwardedReads the pages that a node
	// awaits from the owner. More could exceed max_pending, which closes the connection.
	maxTextReads      = 8
	maxForwardedReads = 8

	// Readers of a long text share up to cachedPages pages, each for pageCacheTime.
	cachedPages   = 96
	pageCacheTime = 5 * time.Second
	// pageStep rounds page sizes, so that the pages of different readers begin at the same chunks.
	pageStep = 8 << 10
)

// textView identifies the text that a reply describes.
type textView struct {
	generation string
	replace    bool   // parts may have been replaced
	upTo       uint64 // sequence of the last chunk
}

type pageKey struct {
	*entry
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
func (o *owner) page(ctx context.Context, r *run, view textView, after uint64, maxBytes int) (parts map[string]string, cursor string, err error) {
	p := textPage{parts: map[string]string{}, last: after}
	if maxBytes -= maxBytes % pageStep; after < view.upTo && maxBytes > 0 {
		if p, err = o.sharedPage(ctx, r, view, after, maxBytes); err != nil {
			return nil, "", err
		}
	}
	if p.last < view.upTo {
		cursor = strconv.FormatUint(p.last, 10) + "-" + strconv.FormatUint(view.upTo, 10)
	}
	return maps.Clone(p.parts), cursor, nil
}

// sharedPage is readPage with a cache of full pages.
func (o *owner) sharedPage(ctx context.Context, r *run, view textView, after uint64, maxBytes int) (textPage, error) {
	key := pageKey{r.entry, view, after, maxBytes}
	if !view.replace {
		key.view.upTo = 0 // later chunks do not change a full page
	}
	if err := o.textReads.Acquire(ctx, 1); err != nil {
		return textPage{}, err
	}
	defer o.textReads.Release(1)
	o.mu.Lock()
	p, ok := o.pages[key]
	ok = ok && p.last <= view.upTo && !r.evicted
	o.mu.Unlock()
	if ok {
		return p, nil
	}
	p, err := o.readPage(ctx, r, view, after, maxBytes)
	o.mu.Lock()
	defer o.mu.Unlock()
	if err == nil && p.last < view.upTo {
		if o.pages == nil || len(o.pages) >= cachedPages {
			o.pages = map[pageKey]textPage{}
		}
		o.pages[key] = p
	}
	return p, err
}

// expirePages drops old pages from the cache. The caller must hold mu.
func (o *owner) expirePages(now time.Time) {
	maps.DeleteFunc(o.pages, func(_ pageKey, p textPage) bool { return now.Sub(p.readAt) > pageCacheTime })
}

func (o *owner) readPage(ctx context.Context, r *run, view textView, after uint64, maxBytes int) (p textPage, err error) {
	texts, total, upTo := map[string][]byte{}, 0, view.upTo
	var last chunk
	if view.replace {
		err = o.chunks(ctx, r, view.generation, upTo-1, func(_ uint64, c chunk, _ int) bool {
			last = c
			return false
		})
	}
	if err == nil {
		err = o.chunks(ctx, r, view.generation, after, func(seq uint64, c chunk, size int) bool {
			if seq > upTo {
				return false
			}
			for part, text := range c.Parts {
				if c.Length >= last.Starts[part] {
					texts[part] = append(texts[part], text...)
				} else {
					size -= len(text)
				}
			}
			after, total = seq, total+size-len(c.IDs)-len(c.Sums)-len(c.Progress)
			return total < maxBytes && seq < upTo
		})
	}
	if err == nil && after < upTo && total < maxBytes {
		err = o.whyMissing(r)
	}
	p = textPage{map[string]string{}, after, time.Now()}
	for part, text := range texts {
		p.parts[part] = string(text)
	}
	return p, err
}
