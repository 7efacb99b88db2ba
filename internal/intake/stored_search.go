package intake

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

const (
	// getSubject is answered by the stream's leader. A direct get could reach a replica that is behind.
	getSubject = "$JS.API.STREAM.MSG.GET.STATUS"
	// clockMargin allows for the way to another node's stream, and for the difference of their clocks.
	clockMargin = 10 * time.Second
)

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
		request := getRequest{Subject: status.Subject(wanted[0].Conversation, category), From: s.from}
		for len(wanted) > 0 {
			stored, err := s.get(ctx, request)
			if err != nil {
				return err
			}
			if stored == nil || stored.Time.After(s.until) {
				break
			}
			if i := slices.IndexFunc(wanted, stored.isOf); i >= 0 && s.mayBe(wanted[i], stored.Sequence) {
				found(wanted[i], stored.Sequence)
				wanted = slices.Delete(wanted, i, i+1)
			}
			request = getRequest{Subject: request.Subject, Sequence: stored.Sequence + 1}
		}
	}
	return nil
}

// mayBe rules out the equal statuses that have had a reply. In a cluster, ids do that.
func (s *storedSearch) mayBe(p *passage, sequence uint64) bool {
	return s.isClustered || sequence > p.sentAfter && !slices.Contains(s.taken, sequence)
}

// getRequest asks for the first status of a subject, from a time or a sequence on.
type getRequest struct {
	Subject  string    `json:"next_by_subj"`
	From     time.Time `json:"start_time,omitzero"`
	Sequence uint64    `json:"seq,omitzero"`
}

type storedStatus struct {
	Sequence uint64    `json:"seq"`
	Time     time.Time `json:"time"`
	Header   []byte    `json:"hdrs"`
	Data     []byte    `json:"data"`
}

// get returns nil if there is no such status.
func (s *storedSearch) get(ctx context.Context, request getRequest) (*storedStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	body, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	m, err := s.nc.RequestWithContext(ctx, getSubject, body)
	if err != nil {
		return nil, err
	}
	var reply struct {
		Message *storedStatus       `json:"message"`
		Error   *jetstream.APIError `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &reply); err != nil {
		return nil, err
	}
	if reply.Error != nil && reply.Error.ErrorCode != jetstream.JSErrCodeMessageNotFound {
		return nil, reply.Error
	}
	return reply.Message, nil
}

// isOf compares the ids if the passage has one, and otherwise all bytes.
func (s *storedStatus) isOf(p *passage) bool {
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
