package externalstream

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/status"
)

// A waiting conversation's message that cannot be fetched later (see remote.canFetch) is rejected when it
// is delivered. Its run may not have started by then, so its range keeps what is needed to fail it.

// maxGaps bounds the bookmark. With that many in all ranges, a range's last gap grows instead.
const maxGaps = 256

var errUnfetchable = status.ErrTooLarge.Withf("its conversation waits for the directory, and it is too large to be fetched through a leaf node later")

// gap is a message in a deferred range that must not be fetched.
type gap struct {
	Seq uint64 `json:"seq"`
	// Previous and Next are the sequences of the conversation's messages around it, or 0.
	Previous uint64 `json:"previous,omitempty"`
	Next     uint64 `json:"next,omitempty"`
	// Run fails with Reason.
	Run    dependentRun `json:"run,omitzero"`
	Reason string       `json:"reason,omitempty"`
	// HasGrown means that it also stands for unknown messages before Next.
	HasGrown bool `json:"grown,omitempty"`
}

// extend makes a message the range's last.
func (d *deferredRange) extend(seq uint64) {
	if last := len(d.Gaps) - 1; last >= 0 && d.Gaps[last].Next == 0 {
		d.Gaps[last].Next = seq
	}
	d.Last = seq
}

// extendByGap is extend for a message that must not be fetched.
func (d *deferredRange) extendByGap(g gap, hasRoom bool) {
	g.Previous = d.Last
	d.extend(g.Seq)
	switch {
	case hasRoom:
		d.Gaps = append(d.Gaps, g)
	case len(d.Gaps) == 0:
		d.Gaps = []gap{{Seq: g.Seq, Previous: g.Previous, HasGrown: true}}
	default:
		last := &d.Gaps[len(d.Gaps)-1]
		last.Next = 0
		last.HasGrown = true
	}
}

func (s *session) hasRoomForGap() bool {
	var count int
	for _, d := range s.bookmark.Waiting {
		count += len(d.Gaps)
	}
	return count < maxGaps
}

// rejectUnfetchable returns the gap that a message leaves.
func (s *session) rejectUnfetchable(m *message) gap {
	g := gap{Seq: m.position.seq}
	if m.isDirect() { // it is skipped anyway
		return g
	}
	reason := errUnfetchable
	switch {
	case !m.isRequest():
		_, err := new(status.Normalizer).Payload(m.Data, m.category, time.Now())
		if invalid, ok := errors.AsType[*status.Error](err); ok { // it would not be stored without the wait either
			reason = invalid
		}
		s.deps.Sink().Rejected(reason)
		g.Run = runOfDelta(m.Data)
	case !isRead(m.Data): // it may be valid, because a long description is cut
		g.Run.ID = runFieldsOfInvalid(m.Data).Run
	}
	if g.Run.ID != "" {
		g.Reason = reason.Description
	}
	s.writer.reject(m, reason)
	s.received.Add(1)
	s.rejected.Add(1)
	return g
}

// passGap moves a range past the gap with which it begins.
func (s *session) passGap(ctx context.Context, id status.ConversationID, d *deferredRange) error {
	g := d.Gaps[0]
	if err := s.writer.failRun(ctx, id, g.Run, status.ErrTooLarge.Withf("%s", g.Reason)); err != nil {
		return err
	}
	if g.HasGrown {
		if err := s.reportLoss(ctx, id); err != nil {
			return err
		}
	}
	d.First = g.Next
	d.Gaps = d.Gaps[1:]
	if g.Next == 0 {
		delete(s.bookmark.Waiting, id)
	}
	return s.save(ctx)
}

// partBeforeGap returns a cursor for a range's messages up to its first gap. A fetch finds the next
// message that exists, which would be the gap's if the one before it is gone. The cursor is then empty.
func (s *session) partBeforeGap(ctx context.Context, id status.ConversationID, d *deferredRange) (cursor, error) {
	c := cursor{remote: s.remote, subjects: s.subjectsOf(id), next: d.First, last: d.Last, width: 2, known: d.known}
	if len(d.Gaps) == 0 {
		return c, nil
	}
	c.last = d.Gaps[0].Previous
	previous, err := s.remote.fetch(ctx, query{Seq: c.last})
	if previous == nil {
		c.last = 0
	}
	return c, err
}
