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
	// chunkBytes is the encoded size at which a chunk, and a page of a reply, is complete.
	chunkBytes = 64 << 10
	// keptIDs is the least number of recent message ids that a run remembers.
	keptIDs = 1 << 14
)

// text is the state of an open run's parts.
type text struct {
	parts        map[string]struct{} // names, including those in flight
	textBytes    int                 // including what is in flight
	progress     json.RawMessage
	ids          recentIDs
	unsaved      []*draft
	unsavedSince time.Time
	unanswered   []*flight // acknowledged by STATUS, and waiting for RUNS
}

// draft is a chunk that is not stored yet.
type draft struct {
	parts map[string][]byte
	ids   []byte
	seq   uint64
	size  int
}

// recentIDs maps the hashes of message ids to sequences, in two generations.
type recentIDs struct{ now, before map[uint64]uint64 }

func (r *recentIDs) add(id, seq uint64) {
	if r.now == nil || len(r.now) >= keptIDs {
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
func (o *owner) reserve(r *run, f *flight) {
	if f.part == "" {
		return
	}
	if r.parts == nil {
		r.parts = map[string]struct{}{}
	}
	r.parts[f.part] = struct{}{}
	r.textBytes += len(f.text)
	o.resize(r, int64(len(f.text)))
}

// append applies a status that STATUS has stored. mu is held.
func (r *run) append(f *flight, seq uint64) {
	if len(r.unsaved) == 0 {
		r.unsavedSince = time.Now()
	}
	r.seq = seq
	if f.part == "" && f.id == 0 && f.progress == nil && len(r.unsaved) == 0 {
		r.savedSeq = seq
		return
	}
	if n := len(r.unsaved); n == 0 || r.unsaved[n-1].size >= chunkBytes {
		r.unsaved = append(r.unsaved, &draft{parts: map[string][]byte{}})
	}
	d := r.unsaved[len(r.unsaved)-1]
	d.seq, d.size = seq, d.size+f.size
	if f.part != "" {
		d.parts[f.part] = append(d.parts[f.part], f.text...)
	}
	if f.progress != nil {
		r.progress = f.progress
	}
	if f.id != 0 {
		r.ids.add(f.id, seq)
		d.ids = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(d.ids, f.id), seq)
	}
}

// save copies the unsaved text to RUNS. turn is held.
func (o *owner) save(r *run) (err error) {
	o.mu.Lock()
	drafts, waiting, seq, progress, gone := r.unsaved, r.unanswered, r.seq, r.progress, r.gone
	r.unsaved, r.unanswered = nil, nil
	o.mu.Unlock()
	if gone {
		return notFound(r.id)
	}
	for _, d := range drafts {
		c := chunk{Parts: map[string]string{}, Seq: d.seq, Progress: progress, IDs: d.ids}
		for part, text := range d.parts {
			c.Parts[part] = string(text)
		}
		if r.textSeq, err = o.write(runSubject(r.c, r.id, kindText), r.textSeq, c); err != nil {
			break
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	r.savedSeq = seq
	if err == nil && o.ctx.Err() != nil { // an earlier save may have failed
		err = errUnavailable
	}
	for _, f := range waiting {
		if err != nil {
			f.response = errUnavailable.Response()
		}
		o.finish(f, f.response)
	}
	return err
}

// chunks visits the run's chunks after a sequence of RUNS.
func (o *owner) chunks(ctx context.Context, r *run, after uint64, f func(seq uint64, c chunk, size int) bool) error {
	var bad error
	err := scan(ctx, o.deps.State, streamRuns, runSubject(r.c, r.id, kindText), after, func(seq uint64, _ nats.Header, data []byte) bool {
		var c chunk
		bad = json.Unmarshal(data, &c)
		return bad == nil && f(seq, c, len(data)-len(c.IDs))
	})
	if bad != nil {
		o.deps.Logger.Error("a run's stored text is unreadable", "conversation", string(r.c), "run", r.id, "error", bad)
		return status.ErrInternal
	}
	return err
}

// loadText restores what an open run keeps in memory about its chunks.
func (o *owner) loadText(r *run) error {
	o.resize(r, -int64(r.rec.TextBytes))
	err := o.chunks(o.ctx, r, 0, func(seq uint64, c chunk, _ int) bool {
		for part, text := range c.Parts {
			o.reserve(r, &flight{part: part, text: text})
		}
		r.ids.load(c.IDs)
		if r.textSeq = seq; seq > r.stateSeq {
			r.seq, r.progress = c.Seq, c.Progress
		}
		return true
	})
	if err == status.ErrInternal { // one damaged run must not hide the others
		last, err := fetch(o.ctx, o.deps.State, streamRuns, query{Last: runSubject(r.c, r.id, kindText)})
		r.textSeq = last.Seq
		return err
	}
	return err
}

// page reads text from the chunks in (after, upTo]. The cursor is empty on the last page.
func (o *owner) page(ctx context.Context, r *run, after, upTo uint64) (parts map[string]string, cursor string, err error) {
	texts, total := map[string][]byte{}, 0
	if after < upTo {
		err = o.chunks(ctx, r, after, func(seq uint64, c chunk, size int) bool {
			if seq > upTo {
				return false
			}
			for part, text := range c.Parts {
				texts[part] = append(texts[part], text...)
			}
			after, total = seq, total+size
			return total < 2*chunkBytes && seq < upTo
		})
	}
	if err == nil && after < upTo && total < 2*chunkBytes { // deleted meanwhile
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
