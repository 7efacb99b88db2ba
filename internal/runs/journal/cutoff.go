package journal

import (
	"context"

	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/directget"
)

// UseCutoffs makes reads skip the records and text of deleted conversations, which a replica may have
// until its node has purged them again. Call it before the first read.
func (s *Store) UseCutoffs(cutoffs cutoff.Lookup) { s.cutoffs = cutoffs }

// scanRuns is scan for RUNS, without the messages of deleted conversations.
func (s *Store) scanRuns(ctx context.Context, filter string, after uint64, f visitFunc) error {
	return scanMessages(ctx, s.state, streamRuns, filter, after, func(m directget.Message) bool {
		return s.cutoffs.Hides(cutoff.Runs, m) || f(m.Sequence, m.Header, m.Data)
	})
}

// fetchRuns is fetch for RUNS, without the messages of deleted conversations.
func (s *Store) fetchRuns(ctx context.Context, q query) (storedMessage, error) {
	for {
		m, err := fetch(ctx, s.state, streamRuns, q)
		if m.Seq == 0 || !s.cutoffs.Hides(cutoff.Runs, directget.Message{Subject: m.Subject, Sequence: m.Seq, Time: m.Time}) {
			return m, err
		}
		if q.Next == "" {
			return storedMessage{}, nil
		}
		q.Seq = m.Seq + 1
	}
}
