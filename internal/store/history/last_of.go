package history

import (
	"cmp"
	"context"
	"errors"

	"github.com/statuswire/statuswire/internal/platform/memory"
	"github.com/statuswire/statuswire/status"
)

// LastOf returns the last status of each category of the conversations, in no particular order.
func (r *Reader) LastOf(ctx context.Context, conversations []status.ConversationID) ([]Message, error) {
	subjects := make([]string, len(conversations))
	for i, c := range conversations {
		subjects[i] = status.ConversationSubjects(c)
	}
	var s Snapshot
	var err error
	memory.Contain(func() { s, err = r.newest(ctx, subjects, 0) })
	if err = cmp.Or(err, r.checkCurrent()); err == nil {
		return s.Messages, nil
	}
	if !errors.Is(err, ErrTooManySubjects) || len(conversations) < 2 {
		return nil, err
	}
	half := len(conversations) / 2
	first, err := r.LastOf(ctx, conversations[:half])
	if err != nil {
		return nil, err
	}
	rest, err := r.LastOf(ctx, conversations[half:])
	return append(first, rest...), err
}
