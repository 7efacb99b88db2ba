package adminservice

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// checkExists returns an error unless id names a conversation.
func (s *Service) checkExists(ctx context.Context, id status.ConversationID) error {
	if _, err := status.ParseConversationID(string(id)); err != nil {
		return admin.ErrInvalid.Withf("%s", err)
	}
	_, err := s.dir.Conversation(ctx, id)
	return err
}

type presenceRequest struct {
	ID    status.ConversationID `json:"id"`
	After status.UserID         `json:"after"`
	Limit int                   `json:"limit"`
}

func (s *Service) listPresence(ctx context.Context, r presenceRequest) (any, error) {
	limit, err := pageLimit(r.Limit)
	if err != nil {
		return nil, err
	}
	if err := s.checkExists(ctx, r.ID); err != nil {
		return nil, err
	}
	var reply struct {
		Members []json.RawMessage `json:"members"`
		Total   int               `json:"total"`
		More    bool              `json:"more,omitempty"`
		Silent  []string          `json:"silent,omitempty"`
	}
	members := s.opts.Presence(r.ID)
	reply.Total = len(members)
	reply.Silent = s.opts.Fleet.Silent()
	members = slices.DeleteFunc(members, func(m presence.Member) bool { return m.User <= r.After })
	slices.SortFunc(members, func(a, b presence.Member) int { return cmp.Compare(a.User, b.User) })
	reply.Members, reply.More, err = encodePage(members, limit, s.maxPageBytes())
	return reply, err
}

type publishRequest struct {
	ID     status.ConversationID `json:"id"`
	Status json.RawMessage       `json:"status"`
}

// publish validates and stores a status like one from a service.
func (s *Service) publish(ctx context.Context, r publishRequest) (any, error) {
	if err := s.checkExists(ctx, r.ID); err != nil {
		return nil, err
	}
	category, err := status.CategoryOf(r.Status)
	if err != nil {
		refusal, _ := toReplyError(err)
		s.opts.Statuses.Rejected(refusal)
		return nil, refusal
	}
	target := &ingest.Target{Conversation: r.ID, Category: category}
	valid, refusal := s.opts.Statuses.Validate(ctx, ingest.Published{Target: target, Data: r.Status})
	if refusal != nil {
		s.opts.Statuses.Rejected(refusal)
		return nil, refusal
	}
	defer valid.Release()
	outcomes := s.opts.Statuses.StoreInOrder([]*ingest.Status{valid}, func() (denied *status.Error) {
		if err := kvcache.CheckPermit(ctx); err != nil {
			denied, _ = toReplyError(err)
		}
		return denied
	})
	if refusal := outcomes[0].Err; refusal != nil {
		if refusal.Code >= 500 {
			s.recordChange(ctx, audit.KindStatusPublished, r.ID, "", fmt.Sprintf("category %s, not acknowledged: it may have been stored", category))
		}
		return nil, refusal
	}
	ack := outcomes[0].Ack
	if !ack.Duplicate {
		s.recordChange(ctx, audit.KindStatusPublished, r.ID, "", fmt.Sprintf("category %s, sequence %d", category, ack.Sequence))
	}
	reply := struct {
		Sequence  uint64 `json:"seq"`
		Duplicate bool   `json:"duplicate,omitempty"`
		Joined    *bool  `json:"joined,omitempty"`
	}{Sequence: ack.Sequence, Duplicate: ack.Duplicate}
	if ack.Unjoined {
		reply.Joined = new(false)
	}
	return reply, nil
}
