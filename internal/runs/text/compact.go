package text

import (
	"encoding/binary"
	"iter"
	"maps"
	"slices"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
)

// minObsoleteBytes is how much replaced text a run's chunks hold before they are compacted.
const minObsoleteBytes = 256 << 10

// NeedsCompaction reports whether most of the text in the chunks was replaced.
func (t *Text) NeedsCompaction() bool {
	return t.starts != nil && t.savedBytes-t.bytes > max(t.bytes, minObsoleteBytes)
}

// Compacted records that the result of Compact has replaced the stored chunks.
func (t *Text) Compacted(textBytes int) {
	t.starts = nil
	t.savedBytes = textBytes
}

// Compact returns chunks with only the current text of the stored ones, and its size. They keep
// the newest keepIDs message ids.
func Compact(stored iter.Seq[Chunk], keepIDs int) (chunks []Chunk, textBytes int) {
	texts := map[string][]byte{}
	halves := map[string]rune{}
	categories := Parts{}
	var last Chunk
	var ids, sums []byte
	var forgotten uint64
	var correction int
	var hasUnanswered bool
	for c := range stored {
		for part, text := range c.Parts {
			if c.replaces(part) {
				texts[part] = nil
			}
			texts[part] = append(texts[part], text...)
			halves[part] = c.Halves[part]
		}
		categories.AddChunk(c)
		ids = append(ids, c.IDs...)
		sums = append(sums, c.Sums...)
		padding := len(ids)*sumBytes/pairBytes - len(sums) // release 0.3 stored no sums
		sums = append(sums, make([]byte, padding)...)
		last = c
		correction += c.Correction
		hasUnanswered = hasUnanswered || c.HasUnanswered
		forgotten = max(forgotten, c.Forgotten)
	}
	if excess := len(ids)/pairBytes - keepIDs; excess > 0 {
		forgotten = max(forgotten, binary.BigEndian.Uint64(ids[excess*pairBytes-seqBytes:]))
		ids = ids[excess*pairBytes:]
		sums = sums[excess*sumBytes:]
	}
	chunks = []Chunk{{IDs: ids, Sums: sums, Forgotten: forgotten, Seq: last.Seq, Length: last.Length}}
	chunks[0].Correction = correction
	chunks[0].HasUnanswered = hasUnanswered
	for _, part := range slices.Sorted(maps.Keys(texts)) {
		textBytes += len(texts[part])
		rest := string(texts[part])
		for more := true; more; more = rest != "" { // an empty part gets a chunk too
			piece := shorten.Text(rest, ChunkBytes/2) // an escape takes at most six bytes
			rest = rest[len(piece):]
			chunks = append(chunks, Chunk{
				Parts:      map[string]string{part: piece},
				Halves:     map[string]rune{part: halves[part]},
				Categories: Parts{part: categories[part]},
				Seq:        last.Seq,
				Length:     last.Length,
			})
		}
	}
	return chunks, textBytes
}
