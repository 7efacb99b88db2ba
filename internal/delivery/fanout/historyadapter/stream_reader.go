// Package historyadapter connects fanout and history, which do not import each other:
// the fan-out recovers gaps through history readers, and history reads and fills the replay cache.
package historyadapter

import (
	"context"
	"errors"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// StreamReader implements fanout.StreamReader with history readers.
type StreamReader struct {
	// Reader serves the reads that block a whole topic: positions and gap recovery.
	Reader *history.Reader
	// ReplayReader serves the replays of individual subscriptions. These queue up when many
	// clients reconnect at once, and must not delay the reads of Reader.
	ReplayReader *history.Reader
}

// State implements fanout.StreamReader.
func (r StreamReader) State(ctx context.Context) (fanout.StreamState, error) {
	s, err := r.Reader.State(ctx)
	trimmed := make(map[status.ConversationID]uint64, len(s.Trims))
	for c, mark := range s.Trims {
		trimmed[c] = mark.Oldest
	}
	return fanout.StreamState{Epoch: s.Epoch, Starts: s.Starts, First: s.First, Last: s.Last, PerSubject: s.PerSubject, Created: s.Created, Trimmed: trimmed}, err
}

// LastSequences implements fanout.StreamReader.
func (r StreamReader) LastSequences(ctx context.Context, subjects ...string) (last map[string]uint64, upTo uint64, err error) {
	return r.Reader.LastSequences(ctx, subjects...)
}

// Range implements fanout.StreamReader.
func (r StreamReader) Range(ctx context.Context, from uint64, limit int) ([]fanout.StoredStatus, error) {
	messages, err := r.ReplayReader.RangeN(ctx, from, limit)
	return toStoredStatuses(messages), err
}

// Replay implements fanout.StreamReader.
func (r StreamReader) Replay(subject string, pos streampos.Position) fanout.Replay {
	return replay{r.ReplayReader.Replay(newQuery(subject, pos))}
}

// RecoverGap implements fanout.StreamReader.
func (r StreamReader) RecoverGap(subject string, pos streampos.Position) fanout.Replay {
	q := newQuery(subject, pos)
	q.HoldsPosition = true
	return replay{r.Reader.Replay(q)}
}

// Search implements fanout.StreamReader.
func (r StreamReader) Search(subject string, pos streampos.Position, rewind recovery.Rewind) recovery.Search {
	q := newQuery(subject, streampos.Position{Epoch: pos.Epoch})
	q.Last = rewind.Statuses
	q.Before = pos.Highest() + 1
	q.IgnoreEarlierLoss = true
	q.MinPriority = rewind.MinPriority
	q.WithoutDeltas = rewind.WithoutDeltas
	q.Scope = rewind.Scope
	if q.Categories == nil {
		q.Categories = rewind.Categories
	}
	return replay{r.ReplayReader.Replay(q)}
}

func newQuery(subject string, pos streampos.Position) history.Query {
	q := history.Query{Place: pos}
	q.Conversation, _ = status.ConversationOf(subject)
	if _, category, err := status.ParseSubject(subject); err == nil {
		q.Categories = []status.Category{category}
	}
	return q
}

// replay adapts a history.Replay of one conversation or category to fanout.Replay.
type replay struct{ *history.Replay }

// Next implements fanout.Replay.
func (r replay) Next(ctx context.Context) (fanout.Page, error) {
	b, err := r.Replay.Next(ctx, history.MaxBatch)
	if err != nil {
		return fanout.Page{}, toFanoutError(err)
	}
	return fanout.Page{Statuses: toStoredStatuses(b.Messages), Epoch: b.Epoch, UpTo: b.UpTo, Truncated: b.Truncated, Done: b.Done}, nil
}

// Seek implements recovery.Search.
func (r replay) Seek(ctx context.Context) (done bool, err error) {
	done, err = r.Replay.Seek(ctx)
	return done, toFanoutError(err)
}

func toFanoutError(err error) error {
	if errors.Is(err, history.ErrAheadOfStream) {
		return fanout.ErrAheadOfStream
	}
	return err
}

func toStoredStatuses(messages []history.Message) []fanout.StoredStatus {
	all := make([]fanout.StoredStatus, len(messages))
	for i, m := range messages {
		all[i] = fanout.StoredStatus(m)
	}
	return all
}
