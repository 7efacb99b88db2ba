package text

import (
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"hash/fnv"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/status"
)

// minRecentIDs is the minimum number of recent message IDs that a run remembers.
const minRecentIDs = 1 << 16

var errIDReused = status.ErrRunIDReused.Withf("the run has another status with this id: use a new id for new content")

var errOvertaken = status.ErrRunIDReused.Withf("the run has a later delta of this writer: ids that begin with ~sw~ must be used in order")

// usedID identifies the status that used a message ID.
type usedID struct {
	seq uint64 // 0 until it is stored
	sum uint32 // content hash; 0 if stored by release 0.3
}

// recentIDs maps the hashes of message ids to their statuses, in two generations.
type recentIDs struct {
	current, previous map[uint64]usedID
	forgotten         uint64                  // highest sequence whose id is no longer known
	writers           map[uint64]lastOfWriter // by Delta.Writer
}

// maxWriters bounds recentIDs.writers. The ids of further ones are remembered as any others are.
const maxWriters = 1 << 10

// lastOfWriter is the newest stored delta of a writer, which stands for all of its earlier ones.
type lastOfWriter struct{ number, id uint64 }

// advance makes a stored delta the newest of its writer, and forgets the id of the previous one.
func (r *recentIDs) advance(d *Delta) {
	last, known := r.writers[d.Writer]
	hasRoom := known || len(r.writers) < maxWriters
	if !hasRoom || d.Number <= last.number {
		return
	}
	if r.writers == nil {
		r.writers = map[uint64]lastOfWriter{}
	}
	delete(r.current, last.id)
	r.writers[d.Writer] = lastOfWriter{d.Number, d.ID}
}

func (r *recentIDs) add(id uint64, used usedID) {
	if id == 0 {
		return
	}
	if r.current == nil || len(r.current) >= minRecentIDs {
		for _, old := range r.previous {
			r.forgotten = max(r.forgotten, old.seq)
		}
		r.previous = r.current
		r.current = map[uint64]usedID{}
	}
	r.current[id] = used
}

func (r *recentIDs) get(id uint64) usedID {
	if used, ok := r.current[id]; ok {
		return used
	}
	return r.previous[id]
}

// release frees the id of a status that was not stored.
func (r *recentIDs) release(id uint64) {
	if r.get(id).seq == 0 {
		delete(r.current, id)
		delete(r.previous, id)
	}
}

// load adds Chunk.IDs with Chunk.Sums.
func (r *recentIDs) load(pairs, sums []byte) {
	for ; len(pairs) >= pairBytes; pairs = pairs[pairBytes:] {
		used := usedID{seq: binary.BigEndian.Uint64(pairs[hashBytes:])}
		if len(sums) >= sumBytes {
			used.sum = binary.BigEndian.Uint32(sums)
			sums = sums[sumBytes:]
		}
		r.add(binary.BigEndian.Uint64(pairs), used)
	}
}

// RetryOf returns the sequence of the stored status that d repeats, or 0. It fails if the id
// belongs to other content.
func (t *Text) RetryOf(d *Delta) (uint64, *status.Error) {
	used := t.ids.get(d.ID)
	if used.sum != 0 && used.sum != d.Sum {
		return 0, errIDReused
	}
	if used.seq == 0 && d.OwnerDetectsDuplicates() && d.Number <= t.ids.writers[d.Writer].number {
		return 0, errOvertaken
	}
	return used.seq, nil
}

// IsReserved reports whether a status with the id is on its way to STATUS.
func (t *Text) IsReserved(id uint64) bool {
	used := t.ids.get(id)
	return used.sum != 0 && used.seq == 0
}

// Has reports whether a status with the id is known to be stored.
func (t *Text) Has(id uint64) bool { return t.ids.get(id).seq != 0 }

// Lacks reports whether the status that STATUS has at a sequence was certainly never appended.
func (t *Text) Lacks(d *Delta, seq uint64) bool { return seq > t.ids.forgotten && !t.Has(d.ID) }

// TakeIDs replaces the known ids with those of another text.
func (t *Text) TakeIDs(from *Text) { t.ids = from.ids }

// identify sets the hashes of the message ID and of the content. The content is a delta's part
// and text, or another status's text. A retry may differ in everything else, such as the elapsed
// time in its metadata.
func (d *Delta) identify(id string, payload []byte) {
	if id == "" {
		return
	}
	separator := " "
	if d.Replace {
		separator = "="
	}
	content := d.Text
	if !d.HasPart() {
		var s struct{ Text string }
		_ = json.Unmarshal(payload, &s) // already validated
		content = s.Text
	}
	var sum uint32
	for _, piece := range [...]string{d.Part, separator, content} {
		sum = crc32.Update(sum, crc32.IEEETable, textenc.BorrowBytes(piece))
	}
	d.ID = HashID(id)
	d.Sum = max(sum, 1)
}

// HashID returns the Delta.ID of a message id.
func HashID(id string) uint64 {
	h := fnv.New64a()
	h.Write(textenc.BorrowBytes(id))
	return h.Sum64()
}
