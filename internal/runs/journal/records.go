package journal

import (
	"context"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// StoredRecord is a record with its place in RUNS.
type StoredRecord struct {
	Record state.Record // zero if the message is unreadable
	Seq    uint64       // 0 if there is no message
	Bytes  int
}

// Record reads a run's record from the leader.
func (s *Store) Record(ctx context.Context, k Key) (StoredRecord, error) {
	m, err := s.fetchRuns(ctx, query{Last: k.subject(kindState)})
	stored := StoredRecord{Seq: m.Seq, Bytes: len(m.Data)}
	if rec, ok := state.Decode(m.Data); ok {
		stored.Record = rec
	}
	return stored, err
}

// Records visits all readable records. They include replaced ones that are not deleted yet: a run's last
// one counts.
func (s *Store) Records(ctx context.Context, f func(StoredRecord)) error {
	return s.scanRuns(ctx, subjectsOf("*", kindState), 0, func(seq uint64, _ natsproto.Header, data []byte) bool {
		if rec, ok := state.Decode(data); ok {
			f(StoredRecord{rec.Upgraded(), seq, len(data)})
		} else {
			s.log.Warn("skipping an unreadable run record", "sequence", seq)
		}
		return true
	})
}

// WriteRecord replaces the record at the sequence last, and returns its new sequence and size.
// The caller must remove the replaced one. mayRetry, if set, can stop a retry.
// After an error the outcome is unknown.
func (s *Store) WriteRecord(ctx context.Context, rec *state.Record, last uint64, mayRetry func() *status.Error) (uint64, int, error) {
	return s.write(ctx, keyOf(rec).subject(kindState), last, rec, mayRetry)
}
