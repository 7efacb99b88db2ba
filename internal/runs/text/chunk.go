package text

import (
	"encoding/binary"
	"encoding/json"
	"slices"
)

// ChunkBytes is the encoded size at which a chunk is full.
const ChunkBytes = 64 << 10

// idBytes is what an id adds to a chunk, as JSON.
const idBytes = 28

// The sizes of one delta's entries in Chunk.IDs and Chunk.Sums.
const (
	hashBytes = 8
	seqBytes  = 8
	pairBytes = hashBytes + seqBytes
	sumBytes  = 4
)

// Chunk is a message on run.<c>.<run>.text: what was appended since the previous one.
type Chunk struct {
	Parts    map[string]string `json:"parts"`
	Seq      uint64            `json:"seq"`
	Progress json.RawMessage   `json:"progress,omitempty"` // only if it changed
	// IDs holds the hash and sequence of each delta with a message id, 8 bytes each. After a
	// restart, STATUS deduplicates only the messages that retention has left.
	IDs []byte `json:"ids,omitempty"`
	// Sums holds the hashes of their contents, 4 bytes each. Chunks written by release 0.3
	// have neither Sums nor Categories.
	Sums       []byte `json:"sums,omitempty"`
	Categories Parts  `json:"categories,omitempty"`
	// Length is Text.Length after this chunk. It is 0 if that follows from the lengths of Parts.
	Length int `json:"length,omitempty"`
	// Starts holds, for each part that was replaced, the Length of the chunk with its latest
	// replacement. Its text in earlier chunks is obsolete.
	Starts map[string]int `json:"starts,omitempty"`
	// Halves holds the high surrogate with which a part's text ends, if any.
	Halves map[string]rune `json:"halves,omitempty"`
	// Forgotten is the highest sequence whose id a compaction has dropped.
	Forgotten uint64 `json:"forgotten,omitempty"`
	// Correction is what its deltas add to Received.Bytes beyond what they add to Text.Length.
	Correction int `json:"correction,omitempty"`
	// HasUnanswered means that one of its deltas is marked as Unanswered.
	HasUnanswered bool `json:"unanswered,omitempty"`
}

// replaces reports whether the chunk's text replaces the part's earlier text.
func (c Chunk) replaces(part string) bool { return c.Length != 0 && c.Starts[part] == c.Length }

// Draft is a chunk that is not stored yet.
type Draft struct {
	parts      map[string]*draftPart
	categories Parts
	ids, sums  []byte
	seq        uint64
	length     int  // Text.Length after it
	hasEmpty   bool // one of its deltas is empty
	size       int  // an upper bound, as JSON
	progress   json.RawMessage
	spareText  []byte // capacity for its first part

	correction    int // see Chunk
	hasUnanswered bool

	Reserved int // bytes of text in its deltas, current or not
}

type draftPart struct {
	text     []byte
	size     int // its share of Draft.size
	replaces bool
	half     rune
}

// draftSize is how much a draft has held. A run's next draft is likely to hold about as much.
type draftSize struct{ textBytes, ids int }

func newDraft(expected draftSize) *Draft {
	return &Draft{
		parts:      map[string]*draftPart{},
		categories: Parts{},
		ids:        slices.Grow([]byte(nil), expected.ids*pairBytes),
		sums:       slices.Grow([]byte(nil), expected.ids*sumBytes),
		spareText:  slices.Grow([]byte(nil), expected.textBytes),
	}
}

// expectedNext has some room to spare, because growing would double a buffer.
func (c *Draft) expectedNext() draftSize {
	ids := len(c.ids) / pairBytes
	textBytes := min(c.Reserved, ChunkBytes)
	return draftSize{textBytes: textBytes + textBytes/8, ids: ids + ids/8}
}

func (c *Draft) add(d *Delta) {
	p := c.parts[d.Part]
	if p == nil {
		p = &draftPart{text: c.spareText}
		c.spareText = nil
		c.parts[d.Part] = p
	}
	if d.Replace {
		c.size -= p.size
		*p = draftPart{text: p.text[:0], replaces: true}
	}
	p.text = append(p.text, d.Text...)
	p.size += d.Size - idBytes
	p.half = d.Half
	c.size += d.Size
	c.Reserved += len(d.Text)
	c.hasEmpty = c.hasEmpty || d.Text == ""
	c.correction += d.correction()
	c.hasUnanswered = c.hasUnanswered || d.Unanswered
	c.categories.add(d.Part, d.Category)
	if d.HasID() {
		c.ids = binary.BigEndian.AppendUint64(c.ids, d.ID)
		c.ids = binary.BigEndian.AppendUint64(c.ids, d.Seq)
		c.sums = binary.BigEndian.AppendUint32(c.sums, d.Sum)
	}
}

// Drafts counts the unsaved chunks. All but the last are full.
func (t *Text) Drafts() int { return len(t.drafts) }

// TakeDrafts removes the unsaved chunks. The caller must seal and store them in order.
func (t *Text) TakeDrafts() (drafts []*Draft) {
	drafts = t.drafts
	t.drafts = nil
	if len(drafts) > 0 && t.newProgress {
		drafts[0].progress = t.Progress
		t.newProgress = false
	}
	return drafts
}

// Seal turns the next draft into a chunk.
func (t *Text) Seal(d *Draft) Chunk {
	c := Chunk{
		Parts:      map[string]string{},
		Halves:     map[string]rune{},
		Seq:        d.seq,
		IDs:        d.ids,
		Sums:       d.sums,
		Categories: d.categories,
		Progress:   d.progress,

		Correction:    d.correction,
		HasUnanswered: d.hasUnanswered,
	}
	for name, p := range d.parts {
		c.Parts[name] = string(p.text)
		t.savedBytes += len(p.text)
		if p.half != 0 {
			c.Halves[name] = p.half
		}
		if p.replaces {
			if t.starts == nil {
				t.starts = map[string]int{}
			}
			t.starts[name] = d.length
		}
	}
	c.Starts = t.starts
	if d.hasEmpty || t.starts != nil {
		c.Length = d.length
	}
	return c
}
