package edge

import (
	"context"
	"fmt"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// handleJoin serves edge.<c>.join.
func (s *Service) handleJoin(ctx context.Context, r request) ([]byte, error) {
	fenceCount, err := s.checkAccess(ctx, r)
	if err != nil {
		return nil, err
	}
	categories, err := s.categories(ctx, r)
	if err != nil {
		return nil, err
	}
	deletion := s.deps.lastDeletion(r.conversation) // first, so that the snapshot has nothing that it covers
	snapshot, err := s.deps.History.Snapshot(ctx, r.conversation)
	if err != nil {
		return nil, fmt.Errorf("history: %w", err)
	}
	if err := s.narrowSnapshot(ctx, r, &snapshot); err != nil {
		return nil, err
	}
	list := s.listMembers(r)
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
		Deleted:           deletion.LastStatus(s.deps.History.Starts()),
		Snapshot:          s.snapshot(snapshot, s.replyCapacity()-size),
	}.encode()
}

// maxWelcomeMembers is the maximum number of members listed in a Welcome.
const maxWelcomeMembers = 100

// replyOverhead is the space reserved in a reply for everything except statuses and members:
// the limits, the headers and up to 38 category names, which appear twice if their statuses are
// omitted.
const replyOverhead = 8 << 10

// replyCapacity returns how many bytes of statuses and members fit in one reply.
func (s *Service) replyCapacity() int64 {
	return min(s.nc.MaxPayload()-replyOverhead, int64(s.opts.MaxAnswerBytes))
}

// snapshot converts a snapshot to its wire form. If it exceeds capacity bytes, the oldest
// statuses are omitted.
func (s *Service) snapshot(src history.Snapshot, capacity int64) Snapshot {
	first := len(src.Messages)
	for ; first > 0; first-- {
		m := src.Messages[first-1]
		capacity -= int64(len(m.Data) + len(m.Subject) + storedStatusOverhead)
		if capacity < 0 {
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
		if !status.WellFormed(m.Data) { // only possible if a writer bypassed the intake
			s.opts.Logger.Error("edge: stored status is not valid JSON", "subject", m.Subject, "sequence", m.Sequence)
			continue
		}
		out.Statuses = append(out.Statuses, StoredStatus{Sequence: m.Sequence, Subject: m.Subject, Status: m.Data})
	}
	return out
}
