package text

import (
	"cmp"
	"maps"
	"slices"
	"unicode/utf8"
)

const (
	// TailBytes is how much of each part's end an Index can find.
	TailBytes = 2 * ChunkBytes
	// markBytes is the least text between two marks of a part.
	markBytes = ChunkBytes / 4
)

// Index follows the stored chunks of a text, so that the end of each part can be read without the rest.
// Its sequences are those of RUNS. The zero value is empty.
type Index struct {
	upTo   uint64
	hasGap bool
	parts  map[string]partIndex
}

type partIndex struct {
	size  int
	last  uint64
	marks []mark
}

// mark is a chunk, and the size of the part before it.
type mark struct {
	seq    uint64
	offset int
}

// Add takes the chunk at seq. previous is the sequence of the chunk before it, or 0.
func (x *Index) Add(c Chunk, previous, seq uint64) {
	x.hasGap = x.hasGap || previous != x.upTo
	x.upTo = seq
	if x.parts == nil {
		x.parts = map[string]partIndex{}
	}
	for name, text := range c.Parts {
		p := x.parts[name]
		if c.replaces(name) {
			p = partIndex{}
		}
		if n := len(p.marks); n == 0 || p.size-p.marks[n-1].offset >= markBytes {
			p.marks = append(p.marks, mark{seq, p.size})
		}
		p.size += len(text)
		p.last = seq
		for len(p.marks) > 1 && p.size-p.marks[1].offset >= TailBytes+utf8.UTFMax {
			p.marks = p.marks[1:]
		}
		x.parts[name] = p
	}
}

// Ends says which chunks have the end of each part. It is immutable.
type Ends struct {
	UpTo  uint64          `json:"up_to"` // the text's last chunk
	Parts map[string]Span `json:"parts"`
}

// Span is the end of a part: the bytes from Offset to Size, which are in the chunks from First to Last.
type Span struct {
	First  uint64 `json:"first"`
	Last   uint64 `json:"last"`
	Offset int    `json:"offset"`
	Size   int    `json:"size"`
}

// Ends returns nil unless the index has every chunk up to the given one.
func (x *Index) Ends(upTo uint64) *Ends {
	if x.hasGap || upTo == 0 || x.upTo != upTo {
		return nil
	}
	ends := &Ends{UpTo: upTo, Parts: map[string]Span{}}
	for name, p := range x.parts {
		ends.Parts[name] = Span{First: p.marks[0].seq, Last: p.last, Offset: p.marks[0].offset, Size: p.size}
	}
	return ends
}

// ChunkSource visits the chunks in (after, upTo], in order.
type ChunkSource func(after, upTo uint64, visit func(c Chunk, seq uint64)) error

// Read collects the ends. It reports false if the chunks are not those that e describes.
func (e *Ends) Read(source ChunkSource) (*Tails, bool) {
	tails := NewTails(TailBytes)
	for name, span := range e.Parts {
		tails.sizes[name] = span.Offset
	}
	visit := func(c Chunk, seq uint64) {
		c.Parts = maps.Clone(c.Parts)
		maps.DeleteFunc(c.Parts, func(name, _ string) bool { return seq < e.Parts[name].First })
		tails.Add(c)
	}
	spans := slices.SortedFunc(maps.Values(e.Parts), func(a, b Span) int { return cmp.Compare(a.First, b.First) })
	var read uint64
	for _, span := range spans {
		if span.Last <= read {
			continue
		}
		if source(max(read, span.First-1), span.Last, visit) != nil {
			return nil, false
		}
		read = span.Last
	}
	return tails, maps.EqualFunc(tails.sizes, e.Parts, func(size int, span Span) bool { return size == span.Size })
}
