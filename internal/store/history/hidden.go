package history

import (
	"cmp"
	"context"
	"slices"

	"github.com/statuswire/statuswire/status"
)

// replaceHidden takes the last messages of subjects. It replaces each hidden one with its subject's last visible
// message from a sequence on, which exists only if the id has returned to earlier users (ADR 0062).
func (r *Reader) replaceHidden(ctx context.Context, last []Message, from uint64) ([]Message, error) {
	visible := last[:0]
	for _, m := range last {
		m, found, err := r.visibleUpTo(ctx, m)
		if err != nil {
			return nil, err
		}
		if found && m.Sequence >= from {
			visible = append(visible, m)
		}
	}
	slices.SortFunc(visible, func(a, b Message) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return visible, nil
}

// visibleUpTo returns m, or else the last visible message of its subject before it.
func (r *Reader) visibleUpTo(ctx context.Context, m Message) (_ Message, found bool, _ error) {
	for r.isHidden(m) {
		c, _ := status.ConversationOf(m.Subject)
		upTo := r.cutoffs(c).Earlier.VisibleBefore(m.Sequence)
		if upTo == 0 {
			return Message{}, false, nil
		}
		p, err := r.get(ctx, request{MultiLast: []string{m.Subject}, UpToSeq: upTo})
		if err != nil || len(p.messages) == 0 {
			return Message{}, false, err
		}
		m = p.messages[0]
	}
	return m, true, nil
}
