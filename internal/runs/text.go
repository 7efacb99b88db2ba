package runs

import (
	"encoding/binary"
	"encoding/json"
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
	// unloaded means that only generation, chunkBytes and progress are set: see ensureText. It is
	// changed under writeMu and owner.mu.
	unloaded   bool
	generation string // see record.Generation; changed under writeMu and owner.mu
	parts      parts  // including parts of deltas in flight
	// stored is the state of the parts after the deltas that STATUS has stored, and planned also
	// includes those in flight.
	stored, planned map[string]partState
	textBytes       int // the sum of the planned sizes
	// length counts the bytes of all stored deltas, and one for an empty one. It never shrinks
	// within an attempt, so it orders the journal and the chunks.
	length      int
	chunkBytes  int // size of the chunks in RUNS
	progress    json.RawMessage
	newProgress bool // progress is not in any chunk yet
	ids         recentIDs
	unsaved     []*unsavedChunk
	previewer   previewer

	// Guarded by writeMu.
	starts     map[string]int // see chunk.Starts
	savedBytes int            // bytes of text in the chunks, current or not
}

func newText(generation string, progress json.RawMessage) text {
	return text{generation: generation, progress: progress, parts: parts{}, stored: map[string]partState{}, planned: map[string]partState{}}
}

// partState describes a part's current text.
type partState struct {
	size int
	half rune // see pendingStatus.half
}

func (s partState) after(f *pendingStatus) partState {
	if f.replace {
		s.size = 0
	}
	return partState{s.size + len(f.text), f.half}
}

// unsavedChunk is a chunk that is not stored yet.
type unsavedChunk struct {
	parts      map[string]*unsavedPart
	categories parts
	ids, sums  []byte
	seq        uint64
	length     int  // text.length after it
	hasEmpty   bool // one of its deltas is empty
	size       int  // an upper bound, as JSON
	reserved   int  // bytes that its deltas have added to the storage in use
}

type unsavedPart struct {
	text     []byte
	size     int // its share of unsavedChunk.size
	replaces bool
	half     rune
}

// idBytes is what an id adds to a chunk, as JSON.
const idBytes = 28

func (r *run) textSubject(generation string) string {
	return runSubject(r.c, r.id, textKind(generation))
}

// reserve counts a delta towards the limits. The caller must hold mu.
func (o *owner) reserve(r *run, f *pendingStatus) {
	if f.part != "" {
		r.parts.add(f.part, f.category)
		r.plan(f.part, r.planned[f.part].after(f))
		o.resizeText(r.entry, len(f.text))
	}
}

// release undoes reserve for a status that has left the queue without being stored. The caller
// must hold mu.
func (o *owner) release(r *run, f *pendingStatus) {
	if r.ids.release(f.id); f.part == "" {
		return
	}
	state := r.stored[f.part]
	for _, later := range r.queue {
		if later.part == f.part {
			state = state.after(later)
		}
	}
	r.plan(f.part, state)
	o.resizeText(r.entry, -len(f.text))
}

func (t *text) plan(part string, state partState) {
	t.textBytes += state.size - t.planned[part].size
	t.planned[part] = state
}

// append applies a status that STATUS has stored. The caller must hold mu.
func (r *run) append(f *pendingStatus, seq uint64) {
	if r.seq = max(r.seq, seq); f.begins {
		r.previewer.seq = seq
	}
	if f.progress != nil {
		r.progress, r.newProgress = f.progress, true
	}
	r.ids.add(f.id, usedID{seq, f.sum})
	if f.part == "" {
		return
	}
	if n := len(r.unsaved); n == 0 || r.unsaved[n-1].size >= chunkBytes {
		r.unsaved = append(r.unsaved, &unsavedChunk{parts: map[string]*unsavedPart{}, categories: parts{}})
	}
	f.appendedAt, f.offset, r.length = seq, r.length, r.length+lengthOf(f.text)
	r.stored[f.part] = r.stored[f.part].after(f)
	r.previewer.add(f.part, f.text, f.replace, seq)
	d := r.unsaved[len(r.unsaved)-1]
	d.seq, d.length = r.seq, r.length
	d.add(f)
}

// lengthOf returns what a delta adds to text.length.
func lengthOf(text string) int { return max(len(text), 1) }

func (d *unsavedChunk) add(f *pendingStatus) {
	p := d.parts[f.part]
	if p == nil {
		p = &unsavedPart{}
		d.parts[f.part] = p
	}
	if f.replace {
		d.size -= p.size
		*p = unsavedPart{text: p.text[:0], replaces: true}
	}
	p.text, p.size, p.half = append(p.text, f.text...), p.size+f.size-idBytes, f.half
	d.size, d.reserved, d.hasEmpty = d.size+f.size, d.reserved+len(f.text), d.hasEmpty || f.text == ""
	d.categories.add(f.part, f.category)
	if f.id != 0 {
		d.ids = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(d.ids, f.id), f.appendedAt)
		d.sums = binary.BigEndian.AppendUint32(d.sums, f.sum)
	}
}

// finishChunk returns the run's next chunk. The caller must hold r.writeMu.
func (r *run) finishChunk(d *unsavedChunk) chunk {
	c := chunk{Parts: map[string]string{}, Halves: map[string]rune{}, Seq: d.seq, IDs: d.ids, Sums: d.sums, Categories: d.categories}
	for name, p := range d.parts {
		c.Parts[name], r.savedBytes = string(p.text), r.savedBytes+len(p.text)
		if p.half != 0 {
			c.Halves[name] = p.half
		}
		if p.replaces {
			if r.starts == nil {
				r.starts = map[string]int{}
			}
			r.starts[name] = d.length
		}
	}
	if c.Starts = r.starts; d.hasEmpty || r.starts != nil {
		c.Length = d.length
	}
	return c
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
		c := r.finishChunk(d)
		c.Progress, reserved = progress, reserved+d.reserved
		var n int
		if r.textSeq, n, err = o.write(r.textSubject(r.generation), r.textSeq, c, nil); err != nil {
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
