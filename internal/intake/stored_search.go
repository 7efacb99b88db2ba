package intake

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// clockMargin allows for the way to another node's stream, and for the difference of their clocks.
const clockMargin = 10 * time.Second

// storedSearch looks in the stream for statuses of one conversation that were sent without getting a reply.
type storedSearch struct {
	nc          *nats.Conn
	isClustered bool
	taken       []uint64 // the sequences of other statuses of the same write

	wanted      map[status.Category][]*passage // in order
	from, until time.Time                      // when they were sent
}

// add needs the lock of the passage.
func (s *storedSearch) add(p *passage) {
	if s.wanted == nil {
		s.wanted = map[status.Category][]*passage{}
		s.from = p.firstSentAt
	}
	s.wanted[p.Category] = append(s.wanted[p.Category], p)
	if p.firstSentAt.Before(s.from) {
		s.from = p.firstSentAt
	}
	if p.sentAt.After(s.until) {
		s.until = p.sentAt
	}
}

// run calls found for each passage that is stored.
func (s *storedSearch) run(ctx context.Context, found func(p *passage, sequence uint64)) error {
	if s.isClustered {
		s.from = s.from.Add(-clockMargin)
		s.until = s.until.Add(clockMargin)
	} else {
		s.until = time.Now()
	}
	for category, wanted := range s.wanted {
		request := leader.Query{NextOf: status.Subject(wanted[0].Conversation, category), From: s.from}
		for len(wanted) > 0 {
			stored, err := s.get(ctx, request)
			if err != nil {
				return err
			}
			if stored.Sequence == 0 || stored.Time.After(s.until) {
				break
			}
			isStored := func(p *passage) bool { return p.isStoredAs(stored) }
			if i := slices.IndexFunc(wanted, isStored); i >= 0 && s.mayBe(wanted[i], stored.Sequence) {
				found(wanted[i], stored.Sequence)
				wanted = slices.Delete(wanted, i, i+1)
			}
			request = leader.Query{NextOf: request.NextOf, Sequence: stored.Sequence + 1}
		}
	}
	return nil
}

// mayBe rules out the equal statuses that have had a reply. In a cluster, ids do that.
func (s *storedSearch) mayBe(p *passage, sequence uint64) bool {
	return s.isClustered || sequence > p.sentAfter && !slices.Contains(s.taken, sequence)
}

// get returns the sequence 0 if there is no such status. It asks the leader, because a replica may be behind.
func (s *storedSearch) get(ctx context.Context, request leader.Query) (leader.Message, error) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	return leader.GetMessage(ctx, s.nc, "STATUS", request)
}

// isStoredAs compares the ids if the passage has one, and otherwise all bytes.
func (p *passage) isStoredAs(s leader.Message) bool {
	header, _ := natsproto.ParseHeader(s.Header)
	if id := p.header.Value(status.HeaderMsgID); id != nil {
		storedID := header.Value(status.HeaderMsgID)
		return bytes.Equal(storedID, id) || p.namesRun && isScopedID(storedID, id, len(p.Conversation)+1+len(p.Category))
	}
	return bytes.Equal(header, p.header) && bytes.Equal(s.Data, p.published().Data)
}

// isScopedID reports whether a run has made stored of id, by adding its scope after the category.
func isScopedID(stored, id []byte, categoryEnd int) bool {
	return bytes.HasPrefix(stored, id[:categoryEnd]) && bytes.HasSuffix(stored[categoryEnd:], id[categoryEnd:])
}
