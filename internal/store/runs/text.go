package runs

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

const (
	// chunkBytes is the encoded size at which a chunk is complete.
	chunkBytes = 64 << 10
	// pageBytes is the size at which a page of a reply is complete.
	pageBytes = 2 * chunkBytes
	// chunkOverhead is about what a stream stores beside a message's data.
	chunkOverhead = 160
	// saveAfter is when an incomplete chunk is stored.
	saveAfter = 250 * time.Millisecond
	// With more than maxUnsaved deltas that RUNS lacks, or one older than maxUnsavedAge,
	// acknowledgements wait for it. STATUS keeps ten times as many.
	maxUnsaved    = 1000
	maxUnsavedAge = 2 * time.Second
	// keptIDs is the least number of recent message ids that a run remembers.
	keptIDs = 1 << 16
)

// text is the state of a run's parts.
type text struct {
	parts       map[string]struct{} // names, including those in flight
	textBytes   int                 // including what is in flight
	chunkBytes  int                 // in RUNS
	progress    json.RawMessage
	newProgress bool // no chunk has it yet
	ids         recentIDs

	unsaved      []*draft
	unsavedCount int       // deltas in unsaved, and those being saved
	unsavedSince time.Time // of the oldest of them
	unanswered   []*flight // acknowledged by STATUS, and waiting for RUNS
}

// draft is a chunk that is not stored yet.
type draft struct {
	parts       map[string][]byte
	ids         []byte
	seq         uint64
	size, count int
	since       time.Time
}

// recentIDs maps the hashes of message ids to sequences, in two generations.
type recentIDs struct {
	now, before map[uint64]uint64
	forgotten   uint64 // highest sequence whose id is no longer known
}

func (r *recentIDs) add(id, seq uint64) {
	if r.now == nil || len(r.now) >= keptIDs {
		for _, seq := range r.before {
			r.forgotten = max(r.forgotten, seq)
		}
		r.now, r.before = map[uint64]uint64{}, r.now
	}
	r.now[id] = seq
}

func (r *recentIDs) seq(id uint64) uint64 { return max(r.now[id], r.before[id]) }

func (r *recentIDs) load(pairs []byte) {
	for ; len(pairs) >= 16; pairs = pairs[16:] {
		r.add(binary.BigEndian.Uint64(pairs), binary.BigEndian.Uint64(pairs[8:]))
	}
}

// reserve counts a delta towards the limits. mu is held.
func (r *run) reserve(f *flight) {
	if f.part == "" {
		return
	}
	if r.parts == nil {
		r.parts = map[string]struct{}{}
	}
	r.parts[f.part] = struct{}{}
	r.textBytes += len(f.text)
}

// append applies a status that STATUS has stored. mu is held.
func (r *run) append(f *flight, seq uint64) {
	r.seq = max(r.seq, seq)
	if f.progress != nil {
		r.progress, r.newProgress = f.progress, true
	}
	if f.id != 0 {
		r.ids.add(f.id, seq)
	}
	if f.part == "" {
		return
	}
	if n := len(r.unsaved); n == 0 || r.unsaved[n-1].size >= chunkBytes {
		r.unsaved = append(r.unsaved, &draft{parts: map[string][]byte{}, since: time.Now()})
	}
	d := r.unsaved[len(r.unsaved)-1]
	if r.unsavedCount++; r.unsavedCount == 1 {
		r.unsavedSince = d.since
	}
	d.seq, d.size, d.count = r.seq, d.size+f.size, d.count+1
	d.parts[f.part] = append(d.parts[f.part], f.text...)
	if f.id != 0 {
		d.ids = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(d.ids, f.id), seq)
	}
}

// atRisk reports whether retention could remove a delta before RUNS has it. mu is held.
func (o *owner) atRisk(r *run) bool {
	return r.unsavedCount > 0 && (o.writeThrough || r.unsavedCount > maxUnsaved || o.tickedAt.Sub(r.unsavedSince) > maxUnsavedAge)
}

// save copies the unsaved text to RUNS, which then has exactly the deltas up to the returned
// sequence of STATUS. turn is held.
func (o *owner) save(r *run) (seq uint64, err error) {
	var progress json.RawMessage
	o.mu.Lock()
	drafts, waiting, seq, gone := r.unsaved, r.unanswered, r.seq, r.gone
	r.unsaved, r.unanswered = nil, nil
	if len(drafts) > 0 && r.newProgress {
		progress, r.newProgress = r.progress, false
	}
	o.mu.Unlock()
	if gone {
		return 0, notFound(r.id)
	}
	size, count := 0, 0
	for _, d := range drafts {
		c := chunk{Parts: map[string]string{}, Seq: d.seq, Progress: progress, IDs: d.ids}
		for part, text := range d.parts {
			c.Parts[part] = string(text)
		}
		var n int
		if r.textSeq, n, err = o.write(runSubject(r.c, r.id, kindText), r.textSeq, c, nil); err != nil {
			break
		}
		size, count, progress = size+n+chunkOverhead, count+d.count, nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.resize(r.entry, size)
	r.chunkBytes, r.unsavedCount = r.chunkBytes+size, r.unsavedCount-count
	if err == nil && o.ctx.Err() != nil { // an earlier save may have failed
		err = errUnavailable
	}
	if err == nil && len(r.unsaved) > 0 {
		r.unsavedSince = r.unsaved[0].since
	}
	for _, f := range waiting {
		if err != nil {
			f.response = errUnavailable.Response()
		}
		o.finish(f, f.response)
	}
	return seq, err
}

// chunks visits the run's chunks after a sequence of RUNS. It skips those that are unreadable,
// and then returns status.ErrInternal.
func (o *owner) chunks(ctx context.Context, r *run, after uint64, f func(seq uint64, c chunk, size int) bool) error {
	var damaged error
	err := scan(ctx, o.deps.State, streamRuns, runSubject(r.c, r.id, kindText), after, func(seq uint64, _ nats.Header, data []byte) bool {
		var c chunk
		if err := json.Unmarshal(data, &c); err != nil {
			o.deps.Logger.Error("a run's stored text is unreadable", "conversation", string(r.c), "run", r.id, "sequence", seq)
			c, damaged = chunk{}, status.ErrInternal
		}
		return f(seq, c, len(data))
	})
	if err != nil {
		return err
	}
	return damaged
}

// loadText restores what a run keeps in memory about its chunks. Nobody else uses the run yet.
func (o *owner) loadText(r *run) error {
	err := o.chunks(o.ctx, r, 0, func(seq uint64, c chunk, size int) bool {
		for part, text := range c.Parts {
			r.reserve(&flight{part: part, text: text})
		}
		r.ids.load(c.IDs)
		r.textSeq, r.chunkBytes = seq, r.chunkBytes+size+chunkOverhead
		if seq > r.stateSeq {
			if r.seq = max(r.seq, c.Seq); c.Progress != nil {
				r.progress = c.Progress
			}
		}
		return true
	})
	o.mu.Lock()
	defer o.mu.Unlock()
	o.resize(r.entry, r.chunkBytes-r.rec.ChunkBytes)
	if err == status.ErrInternal { // one damaged run must not hide the others
		return nil
	}
	return err
}

// page reads text from the chunks in (after, upTo], until it has filled so many bytes of room. The
// cursor is empty on the last page.
func (o *owner) page(ctx context.Context, r *run, after, upTo uint64, room int) (parts map[string]string, cursor string, err error) {
	texts, total := map[string][]byte{}, 0
	if after < upTo && room > 0 {
		err = o.chunks(ctx, r, after, func(seq uint64, c chunk, size int) bool {
			if seq > upTo {
				return false
			}
			for part, text := range c.Parts {
				texts[part] = append(texts[part], text...)
			}
			after, total = seq, total+size-len(c.IDs)-len(c.Progress)
			return total < room && seq < upTo
		})
	}
	if err == nil && after < upTo && total < room { // deleted meanwhile
		err = notFound(r.id)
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
