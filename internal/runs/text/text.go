package text

import (
	"encoding/json"
	"iter"
	"maps"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// Text is the state of a run's parts. It holds the text itself only until that is saved.
type Text struct {
	Parts Parts // including parts of deltas in flight
	// Length counts the bytes of all stored deltas, and one for an empty one. It never shrinks
	// within an attempt, so it orders the journal and the chunks.
	Length   int
	Progress json.RawMessage

	// stored is the state of the parts after the deltas that STATUS has stored, and planned also
	// includes those in flight.
	stored, planned map[string]partState
	bytes           int  // the sum of the planned sizes
	newProgress     bool // Progress is not in any chunk yet
	ids             recentIDs
	drafts          []*Draft
	nextDraft       draftSize
	previewer       previewer
	correction      int  // the sum of Delta.correction
	hasUnanswered   bool // see Received

	// Seal uses only these, so it may run while deltas are added.
	starts     map[string]int // see Chunk.Starts
	savedBytes int            // bytes of text in the chunks, current or not
}

// New returns an empty text.
func New(progress json.RawMessage) Text {
	return Text{Progress: progress, Parts: Parts{}, stored: map[string]partState{}, planned: map[string]partState{}}
}

// partState describes a part's current text.
type partState struct {
	size         int
	half         rune // see Delta.Half
	replacements int  // see runop.TextPosition
}

func (s partState) after(d *Delta) partState {
	if d.Replace {
		s.size = 0
		s.replacements++
	}
	return partState{s.size + len(d.Text), d.Half, s.replacements}
}

// PositionOf returns where a delta with a Part will be if those that are reserved are all stored.
func (t *Text) PositionOf(d *Delta, attempt status.Attempt) runop.TextPosition {
	part := t.planned[d.Part].after(d)
	return runop.TextPosition{
		Offset:       part.size - len(d.Text),
		Attempt:      attempt,
		Replacements: part.replacements,
		IsFirst:      attempt == 1 && len(t.planned) == 0 && !d.Replace,
	}
}

func (t *Text) plan(part string, s partState) {
	t.bytes += s.size - t.planned[part].size
	t.planned[part] = s
}

// BytesWith returns the size of all parts after the reserved deltas and d.
func (t *Text) BytesWith(d *Delta) int {
	part := t.planned[d.Part]
	return t.bytes - part.size + part.after(d).size
}

// Reserve records a delta that is on its way to STATUS. Append or Release must follow, in the
// same order.
func (t *Text) Reserve(d *Delta) {
	t.ids.add(d.ID, usedID{sum: d.Sum})
	if d.HasPart() {
		t.Parts.add(d.Part, d.Category)
		t.plan(d.Part, t.planned[d.Part].after(d))
	}
}

// Release undoes Reserve for a delta that was not stored. later yields those still reserved.
func (t *Text) Release(d *Delta, later iter.Seq[*Delta]) {
	t.ids.release(d.ID)
	if !d.HasPart() {
		return
	}
	s := t.stored[d.Part]
	for next := range later {
		if next.Part == d.Part {
			s = s.after(next)
		}
	}
	t.plan(d.Part, s)
}

// Append applies a delta that STATUS has stored at seq. upTo is the run's highest sequence.
func (t *Text) Append(delta *Delta, seq, upTo uint64) {
	if delta.Progress != nil {
		t.Progress = delta.Progress
		t.newProgress = true
	}
	t.ids.add(delta.ID, usedID{seq, delta.Sum})
	if delta.OwnerDetectsDuplicates() {
		t.ids.advance(delta)
	}
	if !delta.HasPart() {
		return
	}
	if n := len(t.drafts); n == 0 || t.drafts[n-1].size >= ChunkBytes {
		t.drafts = append(t.drafts, newDraft(t.nextDraft))
	}
	delta.Seq = seq
	delta.Offset = t.Length
	t.Length += delta.Length()
	t.correction += delta.correction()
	t.hasUnanswered = t.hasUnanswered || delta.Unanswered
	t.stored[delta.Part] = t.stored[delta.Part].after(delta)
	t.previewer.add(delta.Part, delta.Text, delta.Replace, seq)
	draft := t.drafts[len(t.drafts)-1]
	draft.seq = upTo
	draft.length = t.Length
	draft.add(delta)
	t.nextDraft = draft.expectedNext()
}

// Load applies the next stored chunk, except for its progress. No delta may be reserved.
func (t *Text) Load(c Chunk) {
	t.Parts.AddChunk(c)
	for _, part := range slices.Backward(slices.Sorted(maps.Keys(c.Parts))) { // the order within a chunk is not stored
		d := Delta{Text: c.Parts[part], Replace: c.replaces(part), Half: c.Halves[part]}
		t.previewer.add(part, d.Text, d.Replace, c.Seq)
		t.stored[part] = t.stored[part].after(&d)
		t.plan(part, t.stored[part])
		t.Length += len(d.Text)
		t.savedBytes += len(d.Text)
	}
	t.starts = c.Starts
	t.correction += c.Correction
	t.hasUnanswered = t.hasUnanswered || c.HasUnanswered
	if c.Length != 0 {
		t.Length = c.Length
	}
	t.ids.load(c.IDs, c.Sums)
	t.ids.forgotten = max(t.ids.forgotten, c.Forgotten)
}

// IsUnused reports whether the run has had no delta, and no status whose retry it could recognize.
func (t *Text) IsUnused() bool { return t.Length == 0 && t.ids.current == nil }

// Close frees what only an open run needs. The text still recognizes retries.
func (t *Text) Close() {
	t.previewer = previewer{}
	t.Parts = nil
	t.planned = nil
	t.stored = nil
}
