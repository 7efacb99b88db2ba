package runs

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
)

// Stored chunks never change. To drop text, the owner writes what remains to the subject of a new
// generation, then names that generation in the record, and then purges the old one. A crash in
// between leaves chunks that nothing reads, and that are deleted with the run.

const (
	// minObsoleteBytes is how much replaced text a run's chunks hold before they are compacted.
	minObsoleteBytes = 256 << 10
	// compactedIDs is how many ids a compaction keeps. It covers all deltas that can be in flight.
	compactedIDs = maxInFlight
)

// emptyText begins a generation without text. The caller must hold r.writeMu, have drained the
// run, and store the record next.
func (o *owner) emptyText(r *run) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.resizeText(r.entry, -int(r.textSize))
	r.text, r.textSeq = newText(nuid.Next(), nil), 0
}

// purgeText deletes the chunks of a generation that the stored record no longer names.
func (o *owner) purgeText(r *run, generation string) {
	if err := purge(o.ctx, o.deps.State, r.textSubject(generation)); err != nil && o.ctx.Err() == nil {
		o.deps.Logger.Warn("replaced text stays in storage until its run is deleted", "conversation", string(r.c), "run", r.id, "error", err)
	}
}

// saveAndCompact saves the run's text, and compacts its chunks if most of their text was
// replaced. The caller must hold r.writeMu.
func (o *owner) saveAndCompact(r *run) error {
	if _, err := o.save(r); err != nil {
		return err
	}
	o.mu.Lock()
	due := r.starts != nil && !r.state.Ended() && r.interruption == "" && r.savedBytes-r.textBytes > max(r.textBytes, minObsoleteBytes)
	o.mu.Unlock()
	if !due {
		return nil
	}
	err := o.compact(r)
	if err != nil {
		o.fail(err)
	}
	return err
}

func (o *owner) compact(r *run) error {
	chunks, textBytes, err := o.compactedChunks(r)
	if err != nil {
		return err
	}
	old, generation := r.generation, nuid.Next()
	var seq uint64
	size := 0
	for _, c := range chunks {
		var n int
		if seq, n, err = o.write(r.textSubject(generation), seq, c, nil); err != nil {
			return err
		}
		size += n + chunkOverhead
	}
	o.mu.Lock()
	o.resizeText(r.entry, size-r.chunkBytes)
	r.generation, r.textSeq, r.chunkBytes, r.starts, r.savedBytes = generation, seq, size, nil, textBytes
	rec := r.rec
	o.mu.Unlock()
	if err := o.writeRecord(r, &rec, nil); err != nil {
		return err
	}
	o.purgeText(r, old)
	return nil
}

// compactedChunks returns chunks with only the current text of the stored ones, and its size.
func (o *owner) compactedChunks(r *run) (chunks []chunk, textBytes int, err error) {
	texts, halves, categories := map[string][]byte{}, map[string]rune{}, parts{}
	var last chunk
	var ids, sums []byte
	var forgotten uint64
	err = o.chunks(o.ctx, r, r.generation, 0, func(_ uint64, c chunk, _ int) bool {
		for part, text := range c.Parts {
			if c.replaces(part) {
				texts[part] = nil
			}
			texts[part], halves[part] = append(texts[part], text...), c.Halves[part]
		}
		categories.addChunk(c)
		ids, sums = append(ids, c.IDs...), append(sums, c.Sums...)
		sums = append(sums, make([]byte, len(ids)/4-len(sums))...) // release db59649 stored none
		last, forgotten = c, max(forgotten, c.Forgotten)
		return true
	})
	if excess := len(ids)/16 - compactedIDs; excess > 0 {
		forgotten = max(forgotten, binary.BigEndian.Uint64(ids[excess*16-8:]))
		ids, sums = ids[excess*16:], sums[excess*4:]
	}
	chunks = []chunk{{IDs: ids, Sums: sums, Forgotten: forgotten, Seq: last.Seq, Length: last.Length}}
	for _, part := range slices.Sorted(maps.Keys(texts)) {
		textBytes += len(texts[part])
		for rest, first := string(texts[part]), true; first || rest != ""; first = false {
			piece := shorten.Text(rest, chunkBytes/2) // an escape takes at most six bytes
			rest = rest[len(piece):]
			chunks = append(chunks, chunk{
				Parts: map[string]string{part: piece}, Halves: map[string]rune{part: halves[part]}, Categories: parts{part: categories[part]},
				Seq: last.Seq, Length: last.Length,
			})
		}
	}
	return chunks, textBytes, err
}
