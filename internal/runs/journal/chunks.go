package journal

import (
	"cmp"
	"context"
	"encoding/json"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/status"
)

// chunkOverhead estimates the storage that a message needs in addition to its data.
const chunkOverhead = 160

// StoredChunk is a chunk with its place in RUNS.
type StoredChunk struct {
	Chunk   text.Chunk
	Seq     uint64
	Bytes   int
	Damaged bool // it is unreadable, and Chunk is empty
}

// Storage returns the chunk's share of state.Record.ChunkBytes.
func (c StoredChunk) Storage() int { return c.Bytes + chunkOverhead }

// WriteChunk stores a chunk after the one at the sequence last, and returns its sequence and
// its storage. After an error the outcome is unknown.
func (s *Store) WriteChunk(ctx context.Context, k Key, generation string, last uint64, c text.Chunk) (uint64, int, error) {
	seq, size, err := s.write(ctx, k.subject(textKind(generation)), last, c, nil)
	return seq, size + chunkOverhead, err
}

// Chunks visits the chunks of one generation after a sequence of RUNS, until f returns false. It
// returns status.ErrInternal if any of them was damaged.
func (s *Store) Chunks(ctx context.Context, k Key, generation string, after uint64, f func(StoredChunk) bool) error {
	var damage error
	err := s.scanRuns(ctx, k.subject(textKind(generation)), after, func(seq uint64, _ natsproto.Header, data []byte) bool {
		c := s.decodeChunk(k, seq, data)
		if c.Damaged {
			damage = status.ErrInternal
		}
		return f(c)
	})
	return cmp.Or(err, damage)
}

func (s *Store) decodeChunk(k Key, seq uint64, data []byte) StoredChunk {
	c := StoredChunk{Seq: seq, Bytes: len(data)}
	if json.Unmarshal(data, &c.Chunk) != nil {
		s.log.Error("a run's stored text is unreadable", "conversation", string(k.Conversation), "run", k.Run, "sequence", seq)
		c.Chunk = text.Chunk{}
		c.Damaged = true
	}
	return c
}

// LastChunk returns the sequence of a generation's last chunk, or 0.
func (s *Store) LastChunk(ctx context.Context, k Key, generation string) (uint64, error) {
	m, err := s.fetchRuns(ctx, query{Last: k.subject(textKind(generation))})
	return m.Seq, err
}

// FirstChunk returns the first chunk of a generation. It is zero if there is none.
func (s *Store) FirstChunk(ctx context.Context, k Key, generation string) (text.Chunk, error) {
	m, err := s.fetchRuns(ctx, query{Seq: 1, Next: k.subject(textKind(generation))})
	if m.Seq == 0 {
		return text.Chunk{}, err
	}
	return s.decodeChunk(k, m.Seq, m.Data).Chunk, err
}

// LastChunks visits the last chunk of a generation. If that has less than minBytes, it begins at
// least one chunk earlier. JetStream cannot read backwards, so the distance is doubled until then.
func (s *Store) LastChunks(ctx context.Context, k Key, generation string, minBytes int, f func(text.Chunk) bool) error {
	subject := k.subject(textKind(generation))
	last, err := s.fetchRuns(ctx, query{Last: subject})
	if err != nil || last.Seq == 0 {
		return err
	}
	from := last
	for distance := uint64(1); len(last.Data) < minBytes && from.Seq == last.Seq && distance < 2*last.Seq; distance *= 2 {
		from, err = s.fetchRuns(ctx, query{Seq: last.Seq - min(distance, last.Seq-1), Next: subject})
		if err != nil || from.Seq == 0 {
			return err
		}
	}
	wantsMore := f(s.decodeChunk(k, from.Seq, from.Data).Chunk)
	if !wantsMore || from.Seq == last.Seq {
		return nil
	}
	return s.scanRuns(ctx, subject, from.Seq, func(seq uint64, _ natsproto.Header, data []byte) bool {
		return f(s.decodeChunk(k, seq, data).Chunk) && seq < last.Seq
	})
}

// SelectChunks returns a selection of one generation, for ChunkReader.
func (s *Store) SelectChunks(k Key, generation string, f func(StoredChunk)) *Selection {
	return &Selection{filter: k.subject(textKind(generation)), visit: func(m directget.Message) {
		if !s.cutoffs.Hides(cutoff.Runs, m) {
			f(s.decodeChunk(k, m.Sequence, m.Data))
		}
	}}
}

// ChunkReader returns a reader of RUNS. current is its last sequence, or 0 on a standalone node.
// anchor is a run that exists. Each lookup returns its record, which should be small.
func (s *Store) ChunkReader(current uint64, anchor Key) BulkReader {
	return BulkReader{
		nc:       s.state,
		stream:   streamRuns,
		filterOf: func(subject string) string { return subject },
		current:  current,
		anchor:   anchor.subject(kindState),
	}
}
