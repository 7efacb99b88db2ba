package edge

import (
	"context"
	"fmt"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// join answers edge.<c>.join.
func (s *Service) handleJoin(ctx context.Context, r request) ([]byte, error) {
	fenceCount, err := s.checkAccess(ctx, r)
	if err != nil {
		return nil, err
	}
	categories, err := s.categories(ctx, r)
	if err != nil {
		return nil, err
	}
	snapshot, err := s.deps.History.Snapshot(ctx, r.conversation)
	if err != nil {
		return nil, fmt.Errorf("history: %w", err)
	}
	list := s.listMembers(r.conversation)
	if err := s.recheckAccess(ctx, r, fenceCount); err != nil {
		return nil, err
	}
	members, size := firstMembers(list[:min(len(list), maxWelcomeMembers)], s.replyCapacity())
	return Welcome{
		Conversation: r.conversation,
		Categories:   categories,
		Limits:       s.opts.Limits,

		Presence:          members,
		PresenceTruncated: len(members) < len(list),
		Epoch:             snapshot.Epoch,
		Snapshot:          s.snapshot(snapshot, s.replyCapacity()-size),
	}.encode()
}

// maxWelcomed is how many members a Welcome names.
const maxWelcomeMembers = 100

// answerReserve is what an answer needs beside its statuses and members: the names of
// 38 categories, twice if they are left out, the limits and the headers take less.
const replyOverhead = 8 << 10

// room is how many bytes of statuses and members fit into one answer.
func (s *Service) replyCapacity() int64 {
	return min(s.nc.MaxPayload()-replyOverhead, int64(s.opts.MaxAnswerBytes))
}

// snapshot makes the answer's form of a snapshot, as much of it as fits into room,
// the newest first choice.
func (s *Service) snapshot(src history.Snapshot, capacity int64) Snapshot {
	first := len(src.Messages)
	for ; first > 0; first-- {
		m := src.Messages[first-1]
		if capacity -= int64(len(m.Data) + len(m.Subject) + storedStatusOverhead); capacity < 0 {
			break
		}
	}
	out := Snapshot{UpToSequence: src.UpToSequence, Truncated: first > 0}
	for _, m := range src.Messages[:first] {
		if _, c, err := status.ParseSubject(m.Subject); err == nil {
			out.LeftOut = append(out.LeftOut, LeftOut{Category: c, Sequence: m.Sequence})
		}
	}
	for _, m := range src.Messages[first:] {
		if !status.WellFormed(m.Data) { // the broadcaster stores none; somebody wrote past it
			s.opts.Logger.Error("edge: stored status is not valid JSON", "subject", m.Subject, "sequence", m.Sequence)
			continue
		}
		out.Statuses = append(out.Statuses, StoredStatus{Sequence: m.Sequence, Subject: m.Subject, Status: m.Data})
	}
	return out
}
