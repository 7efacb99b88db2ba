package runs

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"strconv"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

const (
	// chunkBytes is the encoded size at which a chunk is full.
	chunkBytes = 64 << 10
	// pageBytes is the size at which a page of a reply is full.
	pageBytes = 2 * chunkBytes
	// chunkOverhead estimates the storage that a message needs in addition to its data.
	chunkOverhead = 160
)

// text is the state of a run's parts.
type text struct {
	parts       parts // including parts of deltas in flight
	textBytes   int   // including deltas in flight
	length      int   // bytes of text that STATUS has stored
	chunkBytes  int   // size of the chunks in RUNS
	progress    json.RawMessage
	newProgress bool // progress is not in any chunk yet
	ids         recentIDs

	unsaved         []*unsavedChunk
	awaitingJournal int // statuses that wait for the journal
}

// unsavedChunk is a chunk that is not stored yet.
type unsavedChunk struct {
	parts      map[string][]byte
	categories parts
	ids, sums  []byte
	seq        uint64
	size       int
}

// reserve counts a delta towards the limits. The caller must hold mu.
func (o *owner) reserve(r *run, f *pendingStatus) {
	if f.part != "" {
		r.parts.add(f.part, f.category)
		r.textBytes += len(f.text)
		o.resizeText(r.entry, len(f.text))
	}
}

// release undoes reserve for a status that was not stored. The caller must hold mu.
func (o *owner) release(r *run, f *pendingStatus) {
	r.ids.release(f.id)
	r.textBytes -= len(f.text)
	o.resizeText(r.entry, -len(f.text))
}

// append applies a status that STATUS has stored. The caller must hold mu.
func (r *run) append(f *pendingStatus, seq uint64) {
	r.seq = max(r.seq, seq)
	if f.progress != nil {
		r.progress, r.newProgress = f.progress, true
	}
	r.ids.add(f.id, usedID{seq, f.sum})
	if f.part == "" {
		return
	}
	if n := len(r.unsaved); n == 0 || r.unsaved[n-1].size >= chunkBytes {
		r.unsaved = append(r.unsaved, &unsavedChunk{parts: map[string][]byte{}, categories: parts{}})
	}
	d := r.unsaved[len(r.unsaved)-1]
	f.appendedAt, f.offset, r.length = seq, r.length, r.length+len(f.text)
	d.seq, d.size = r.seq, d.size+f.size
	d.categories.add(f.part, f.category)
	d.parts[f.part] = append(d.parts[f.part], f.text...)
	if f.id != 0 {
		d.ids = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(d.ids, f.id), seq)
		d.sums = binary.BigEndian.AppendUint32(d.sums, f.sum)
	}
}

// save copies the unsaved text to RUNS, which then has exactly the deltas up to the returned
// sequence of STATUS. The caller must hold r.writeMu.
func (o *owner) save(r *run) (seq uint64, err error) {
	var progress json.RawMessage
	o.mu.Lock()
	drafts, seq, gone := r.unsaved, r.seq, r.deleted
	r.unsaved = nil
	if len(drafts) > 0 && r.newProgress {
		progress, r.newProgress = r.progress, false
	}
	o.mu.Unlock()
	if gone {
		return 0, runNotFoundError(r.id)
	}
	size, reserved := 0, 0
	for _, d := range drafts {
		c := chunk{Parts: map[string]string{}, Seq: d.seq, Progress: progress, IDs: d.ids, Sums: d.sums, Categories: d.categories}
		for part, text := range d.parts {
			c.Parts[part], reserved = string(text), reserved+len(text)
		}
		var n int
		if r.textSeq, n, err = o.write(runSubject(r.c, r.id, kindText), r.textSeq, c, nil); err != nil {
			break
		}
		size, progress = size+n+chunkOverhead, nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.resizeText(r.entry, size-reserved)
	r.chunkBytes += size
	if err == nil && o.ctx.Err() != nil { // an earlier save may have failed
		err = errUnavailable
	}
	return seq, err
}

// chunks visits the run's chunks after a sequence of RUNS. It skips those that are unreadable,
// and then returns status.ErrInternal.
func (o *owner) chunks(ctx context.Context, r *run, after uint64, f func(seq uint64, c chunk, size int) bool) error {
	var corruptErr error
	err := scan(ctx, o.deps.State, streamRuns, runSubject(r.c, r.id, kindText), after, func(seq uint64, _ nats.Header, data []byte) bool {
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

// loadText rebuilds a run's in-memory state from its chunks. No other goroutine may be using
// the run yet.
func (o *owner) loadText(r *run) error {
	err := o.chunks(o.ctx, r, 0, func(seq uint64, c chunk, size int) bool {
		r.parts.addChunk(c)
		for _, text := range c.Parts {
			r.length += len(text)
		}
		r.ids.load(c.IDs, c.Sums)
		r.textSeq, r.chunkBytes = seq, r.chunkBytes+size+chunkOverhead
		if seq > r.stateSeq {
			if r.seq = max(r.seq, c.Seq); c.Progress != nil {
				r.progress = c.Progress
			}
		}
		return true
	})
	if err == nil && !r.state.Ended() {
		err = o.findCategories(o.ctx, r, r.parts)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	r.textBytes = r.length
	o.resizeText(r.entry, r.chunkBytes-r.rec.ChunkBytes)
	if err == status.ErrInternal || err == nil && r.chunkBytes < r.rec.ChunkBytes {
		r.interrupt(reasonDamaged)
		return nil // one corrupt run must not block recovery of the others
	}
	return err
}

// page reads text from the chunks in (after, upTo], until it has read maxBytes. The cursor is
// empty on the last page.
func (o *owner) page(ctx context.Context, r *run, after, upTo uint64, maxBytes int) (parts map[string]string, cursor string, err error) {
	texts, total := map[string][]byte{}, 0
	if after < upTo && maxBytes > 0 {
		err = o.chunks(ctx, r, after, func(seq uint64, c chunk, size int) bool {
			if seq > upTo {
				return false
			}
			for part, text := range c.Parts {
				texts[part] = append(texts[part], text...)
			}
			after, total = seq, total+size-len(c.IDs)-len(c.Sums)-len(c.Progress)
			return total < maxBytes && seq < upTo
		})
	}
	if err == nil && after < upTo && total < maxBytes { // deleted concurrently
		err = runNotFoundError(r.id)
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
