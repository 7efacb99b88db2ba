// Package historyadapter connects fanout and history, which do not import each other:
// the fan-out recovers gaps through history readers, and history reads the replay cache.
package historyadapter

import (
	"context"
	"errors"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// Repair implements fanout.Repair.
type StreamReader struct {
	// Reader is asked for what everybody waits for: positions, and what mends a hole.
	Reader *history.Reader
	// Replays reads for single subscriptions. These wait for their turn when many
	// browsers come back at once, and the others must not wait behind them.
	ReplayReader *history.Reader
}

// State implements fanout.Repair.
func (r StreamReader) State(ctx context.Context) (fanout.StreamState, error) {
	s, err := r.Reader.State(ctx)
	return fanout.StreamState(s), err
}

// LastSequences implements fanout.Repair.
func (r StreamReader) LastSequences(ctx context.Context, subjects ...string) (last map[string]uint64, upTo uint64, err error) {
	return r.Reader.LastSequences(ctx, subjects...)
}

// Range implements fanout.Repair.
func (r StreamReader) Range(ctx context.Context, from uint64) ([]fanout.StoredStatus, error) {
	messages, err := r.ReplayReader.Range(ctx, from)
	return toStoredStatuses(messages), err
}

// Replay implements fanout.Repair.
func (r StreamReader) Replay(subject string, pos streampos.Position) fanout.Replay {
	return newReplay(r.ReplayReader, subject, pos)
}

// Mend implements fanout.Repair.
func (r StreamReader) RecoverGap(subject string, pos streampos.Position) fanout.Replay {
	return newReplay(r.Reader, subject, pos)
}

func newReplay(r *history.Reader, subject string, pos streampos.Position) fanout.Replay {
	q := history.Query{Place: pos}
	q.Conversation, _ = status.ConversationOf(subject)
	if _, category, err := status.ParseSubject(subject); err == nil {
		q.Categories = []status.Category{category}
	}
	return replay{r.Replay(q)}
}

// replay is a replay of one conversation, or of one of its categories.
type replay struct{ *history.Replay }

// Next implements fanout.Replay.
func (r replay) Next(ctx context.Context) (fanout.Page, error) {
	b, err := r.Replay.Next(ctx, history.MaxBatch)
	switch {
	case errors.Is(err, history.ErrAheadOfStream):
		return fanout.Page{}, fanout.ErrAheadOfStream
	case err != nil:
		return fanout.Page{}, err
	}
	return fanout.Page{Statuses: toStoredStatuses(b.Messages), Epoch: b.Epoch, UpTo: b.UpTo, Truncated: b.Truncated, Done: b.Done}, nil
}

func toStoredStatuses(messages []history.Message) []fanout.StoredStatus {
	all := make([]fanout.StoredStatus, len(messages))
	for i, m := range messages {
		all[i] = fanout.StoredStatus(m)
	}
	return all
}
