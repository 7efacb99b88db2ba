package journal

import (
	"context"
	"sync"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/directget"
)

// Messages leave RUNS one by one, because a purge or a rollup deadlocks a full disk (ADR 0067). A removal
// can reach the disk before an earlier write, so whatever replaces a message is committed first.

// Remove deletes messages of RUNS, in no particular order. Some may be gone already.
func (s *Store) Remove(ctx context.Context, sequences ...uint64) error {
	return InParallel(sequences, func(seq uint64) error {
		if err := s.removals.Acquire(ctx, 1); err != nil {
			return err
		}
		defer s.removals.Release(1)
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		_, err := leader.DeleteMessage(ctx, s.state, streamRuns, seq)
		return err
	})
}

// RemoveReplaced is Remove for messages whose replacements may not be committed yet.
func (s *Store) RemoveReplaced(ctx context.Context, sequences ...uint64) error {
	if len(sequences) == 0 {
		return nil
	}
	if err := s.CommitRuns(ctx); err != nil {
		return err
	}
	return s.Remove(ctx, sequences...)
}

// list visits the messages that match a filter, including those that a cutoff hides.
func (s *Store) list(ctx context.Context, filter string, f func(directget.Message)) error {
	if err := s.listings.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.listings.Release(1)
	return scanMessages(ctx, s.state, streamRuns, filter, 0, func(m directget.Message) bool {
		f(m)
		return true
	})
}

func (s *Store) sequencesOf(ctx context.Context, filter string) (all []uint64, err error) {
	err = s.list(ctx, filter, func(m directget.Message) { all = append(all, m.Sequence) })
	return all, err
}

// keepLast deletes all messages of a subject except its last, whose sequence it returns, or 0.
func (s *Store) keepLast(ctx context.Context, subject string) (uint64, error) {
	all, err := s.sequencesOf(ctx, subject)
	if err != nil || len(all) == 0 {
		return 0, err
	}
	last := len(all) - 1
	return all[last], s.Remove(ctx, all[:last]...)
}

// removeSubject deletes the last message last, so that no earlier one takes its place.
func (s *Store) removeSubject(ctx context.Context, subject string) error {
	last, err := s.keepLast(ctx, subject)
	if err != nil || last == 0 {
		return err
	}
	return s.Remove(ctx, last)
}

// RemoveText deletes one generation of a run's chunks, which its stored record no longer needs.
func (s *Store) RemoveText(ctx context.Context, k Key, generation string) error {
	chunks, err := s.sequencesOf(ctx, k.subject(textKind(generation)))
	if err != nil {
		return err
	}
	return s.RemoveReplaced(ctx, chunks...)
}

// Strip deletes all messages of ended runs except one record each, whose sequences it returns. Deleting or
// replacing that record then removes a run in one step. A record is marked as evicted before its text
// goes, so that neither a crash nor a backup leaves a run with a part of its text.
func (s *Store) Strip(ctx context.Context, keys []Key) (records map[Key]uint64, err error) {
	var mu sync.Mutex // guards records, replaced and chunks
	var replaced, chunks []uint64
	records = make(map[Key]uint64, len(keys))
	err = InParallel(keys, func(k Key) error {
		run, err := s.markEvicted(ctx, k)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		chunks = append(chunks, run.chunks...)
		if last := len(run.records) - 1; last >= 0 {
			records[k] = run.records[last]
			replaced = append(replaced, run.records[:last]...)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := s.RemoveReplaced(ctx, replaced...); err != nil {
		return nil, err
	}
	if err := s.Remove(ctx, chunks...); err != nil {
		return nil, err
	}
	return records, s.CommitRuns(ctx) // nothing may return once the last record is gone
}

// storedRun has the sequences of a run's messages, in order.
type storedRun struct{ records, chunks []uint64 }

// markEvicted finds a run's messages. If it has text, its last record then says that the text is gone.
func (s *Store) markEvicted(ctx context.Context, k Key) (run storedRun, err error) {
	var record []byte
	err = s.list(ctx, k.subject("*"), func(m directget.Message) {
		if _, kind := splitSubject(m.Subject); kind != kindState {
			run.chunks = append(run.chunks, m.Sequence)
			return
		}
		run.records = append(run.records, m.Sequence)
		record = m.Data
	})
	if err != nil || len(run.chunks) == 0 {
		return run, err
	}
	rec, ok := state.Decode(record)
	if !ok || rec.Evicted {
		return run, nil
	}
	rec.Evicted = true
	rec.ChunkBytes = 0
	rec.Preview = nil
	rec.Ends = nil
	seq, _, err := s.WriteRecord(ctx, &rec, run.records[len(run.records)-1], nil)
	run.records = append(run.records, seq)
	return run, err
}
