package streams

import (
	"maps"
	"math"
	"slices"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/statuswire/statuswire/internal/store/filestore"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

const (
	// noShare means that no conversation is trimmed.
	noShare = math.MaxInt64
	// maxComparedSubjects limits the subjects that are listed. A store with more has a small conversation.
	maxComparedSubjects = 4096
)

// budget is retention.max_bytes. Its methods are the thresholds of trimming.
type budget int64

// headroom is the free space below which the store is nearly full. A small store needs a larger part, for the
// statuses that are on their way.
func (b budget) headroom() int64 { return max(int64(b)/10, min(8<<20, int64(b)/4)) }

// nearlyFull is the size at which trimming begins, and relieved the size at which it ends.
func (b budget) nearlyFull() int64 { return int64(b) - b.headroom() }
func (b budget) relieved() int64   { return b.nearlyFull() - int64(b)/20 }

// minShare is what a conversation may always keep.
func (b budget) minShare() int64 { return max(int64(b)/50, 320<<10) }

// maxDebt is how far the trimmed conversations may write ahead of their trimming.
func (b budget) maxDebt() int64 { return b.headroom() / 5 }

// cut removes the oldest statuses of a conversation.
type cut struct {
	conversation status.ConversationID
	mark         history.TruncationMark
	meanBytes    int64 // of its statuses
}

// shares decides which conversations lose statuses out of turn.
type shares struct {
	store  server.StreamStore
	ledger ledger
	share  int64                            // as of the last plan
	firsts map[status.ConversationID]uint64 // a cache of each conversation's first sequence
}

// plan returns the cuts that relieve a nearly full store, and removes them from the ledger.
func (s *shares) plan(b budget, state *server.StreamState) (cuts []cut) {
	s.ledger.dropBefore(state.FirstSeq)
	s.share = noShare
	if int64(state.Bytes) <= b.nearlyFull() {
		return nil
	}
	large := s.largerThan(b.minShare())
	if len(large) == 0 {
		return nil
	}
	share := s.currentShare(b, state, slices.Max(slices.Collect(maps.Values(large))))
	maps.DeleteFunc(large, func(_ status.ConversationID, size int64) bool { return size-size/8 <= share }) // not worth a mark yet
	level := max(share, levelFor(slices.Collect(maps.Values(large)), int64(state.Bytes)-b.relieved()))
	for c := range large {
		if last := s.ledger[c].cutTo(level); last.seq > 0 {
			mark := history.TruncationMark{Oldest: last.seq + 1, Time: last.stored}
			cuts = append(cuts, cut{c, mark, last.bytes / max(last.weight, 1)})
		}
	}
	s.share = share
	return cuts
}

// largerThan returns the conversations that hold more than the given bytes, with their sizes.
func (s *shares) largerThan(bytes int64) map[status.ConversationID]int64 {
	large := map[status.ConversationID]int64{}
	for c, h := range s.ledger {
		if h.bytes <= bytes {
			continue
		}
		var statuses uint64
		for _, n := range s.store.SubjectsTotals(status.ConversationSubjects(c)) {
			statuses += n
		}
		h.correct(int64(statuses))
		if size := h.certainBytes(); size > bytes {
			large[c] = size
		}
	}
	return large
}

// currentShare is half as much again as the smallest conversation that the limit will reach soon. Among equal
// conversations, the limit itself is fair and much cheaper. A conversation is compared at its peak, or the
// limit would make it small by removing its statuses.
func (s *shares) currentShare(b budget, state *server.StreamState, largest int64) int64 {
	if state.NumSubjects > maxComparedSubjects {
		return b.minShare()
	}
	maps.DeleteFunc(s.firsts, func(_ status.ConversationID, seq uint64) bool { return seq < state.FirstSeq })
	middle := s.ledger.startOfNewest(int64(b)/2, state.FirstSeq, state.LastSeq)
	share := largest
	for subject := range s.store.SubjectsTotals(status.AllSubjects) {
		c, _ := status.ConversationOf(subject)
		allowed := b.minShare()
		if h := s.ledger[c]; h != nil {
			allowed = max(allowed, h.peak+h.peak/2)
		}
		if allowed < share && s.firstOf(c) <= middle {
			share = allowed
		}
	}
	return share
}

// firstOf returns 0 if the store cannot be read.
func (s *shares) firstOf(c status.ConversationID) uint64 {
	if s.firsts[c] == 0 {
		s.firsts[c], _, _ = filestore.Next(s.store, status.ConversationSubjects(c), 0)
	}
	return s.firsts[c]
}
