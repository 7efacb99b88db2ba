package runs

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

var errTextChanged = status.ErrUnavailable.Withf("the run's text was replaced while it was read: get the run again, without the cursor")

// chunks visits the chunks of one generation after a sequence of RUNS. It skips those that are
// unreadable, and then returns status.ErrInternal.
func (o *owner) chunks(ctx context.Context, r *run, generation string, after uint64, f func(seq uint64, c chunk, size int) bool) error {
	var corruptErr error
	err := scan(ctx, o.deps.State, streamRuns, r.textSubject(generation), after, func(seq uint64, _ nats.Header, data []byte) bool {
		var c chunk
		if err := json.Unmarshal(data, &c); err != nil {
			o.deps.Logger.Error("a run's stored text is unreadable", "conversation", string(r.c), "run", r.id, "sequence", seq)
			c, corruptErr = chunk{}, status.ErrInternal
		}
		return f(seq, c, len(data))
	})
	if err != nil {
		return err
	}
	return corruptErr
}

// replaces reports whether the chunk's text replaces the part's earlier text.
func (c chunk) replaces(part string) bool { return c.Length != 0 && c.Starts[part] == c.Length }

// loadText rebuilds a run's in-memory state from its chunks. open tells whether the run may get
// more text. No other goroutine may be using the run yet.
func (o *owner) loadText(r *run, open bool) error {
	err := o.chunks(o.ctx, r, r.generation, 0, func(seq uint64, c chunk, size int) bool {
		r.parts.addChunk(c)
		for _, part := range slices.Backward(slices.Sorted(maps.Keys(c.Parts))) { // the order within a chunk is not stored
			text := c.Parts[part]
			r.previewer.add(part, text, c.replaces(part), c.Seq)
			r.stored[part] = r.stored[part].after(&pendingStatus{text: text, replace: c.replaces(part), half: c.Halves[part]})
			r.length, r.savedBytes = r.length+len(text), r.savedBytes+len(text)
		}
		if r.starts = c.Starts; c.Length != 0 {
			r.length = c.Length
		}
		r.ids.load(c.IDs, c.Sums)
		r.ids.forgotten = max(r.ids.forgotten, c.Forgotten)
		r.textSeq, r.chunkBytes = seq, r.chunkBytes+size+chunkOverhead
		if seq > r.stateSeq {
			if r.seq = max(r.seq, c.Seq); c.Progress != nil {
				r.progress = c.Progress
			}
		}
		return true
	})
	if err == nil && open {
		err = o.findCategories(o.ctx, r, r.parts)
	}
	r.planned = maps.Clone(r.stored)
	for _, state := range r.stored {
		r.textBytes += state.size
	}
	if err == status.ErrInternal || err == nil && r.chunkBytes < r.rec.ChunkBytes {
		r.interruption = reasonDamaged
		return nil // one corrupt run must not block recovery of the others
	}
	return err
}

// textView identifies the text that a reply describes.
type textView struct {
	generation string
	replace    bool   // parts may have been replaced
	upTo       uint64 // sequence of the last chunk
}

// page reads the current text from the chunks in (after, view.upTo], until it has read maxBytes.
// The cursor is empty on the last page.
func (o *owner) page(ctx context.Context, r *run, view textView, after uint64, maxBytes int) (parts map[string]string, cursor string, err error) {
	texts, total, upTo := map[string][]byte{}, 0, view.upTo
	var last chunk
	if after < upTo && view.replace {
		err = o.chunks(ctx, r, view.generation, upTo-1, func(_ uint64, c chunk, _ int) bool {
			last = c
			return false
		})
	}
	if err == nil && after < upTo && maxBytes > 0 {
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
	if after < upTo {
		cursor = strconv.FormatUint(after, 10) + "-" + strconv.FormatUint(upTo, 10)
	}
	parts = map[string]string{}
	for part, text := range texts {
		parts[part] = string(text)
	}
	return parts, cursor, err
}

// whyMissing returns the error for chunks that were purged while they were read.
func (o *owner) whyMissing(r *run) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if current := r.entry.run; !r.deleted && !r.evicted && (r.generation != "" || current != nil && current.generation != "") {
		return errTextChanged
	}
	return runNotFoundError(r.id)
}
