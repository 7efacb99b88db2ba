package adminservice

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/status"
)

// maxPageSize is the maximum and default number of items per page.
const maxPageSize = 1000

func (s *Service) create(ctx context.Context, r admin.CreateRequest) (any, error) {
	c := directory.Conversation{ID: r.ID, Title: r.Title, Owner: r.Owner, Members: r.Members, Categories: r.Categories}
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if err := s.dir.Create(ctx, c); err != nil {
		return nil, err
	}
	s.recordChange(ctx, audit.KindConversationCreated, r.ID, r.Owner, "conversation created"+membersSuffix(r.Members))
	created, err := s.dir.Conversation(ctx, r.ID)
	return admin.ConversationResponse{Conversation: created, Warnings: s.warnOfCategories(created)}, err
}

// membersSuffix formats the member list for the end of an audit record.
func membersSuffix(members []status.UserID) string {
	text := ""
	for _, m := range members {
		if len(text) > maxAuditReasonBytes {
			break // the rest would be truncated
		}
		text += " " + string(m)
	}
	if text == "" {
		return ""
	}
	return ", members:" + text
}

type showRequest struct {
	admin.ShowRequest
	Brief bool `json:"brief"` // omit subscribers, so that no other node is queried
}

func (s *Service) checkCurrent(ctx context.Context) error {
	if s.opts.CheckCurrent == nil {
		return nil
	}
	return s.opts.CheckCurrent(ctx)
}

func (s *Service) show(ctx context.Context, r showRequest) (any, error) {
	if _, err := status.ParseConversationID(string(r.ID)); err != nil {
		return nil, admin.ErrInvalid.Withf("%s", err)
	}
	if err := s.checkCurrent(ctx); err != nil {
		return nil, err
	}
	c, err := s.dir.Conversation(ctx, r.ID)
	if err != nil {
		return nil, err
	}
	reply := admin.ConversationResponse{Conversation: c, Warnings: s.categoryWarnings(c)}
	if s.opts.Fleet != nil && !r.Brief {
		use, silent := s.opts.Fleet.ConversationUse(ctx, r.ID)
		reply.Subscribers = &use
		reply.Silent = silent
	}
	return reply, nil
}

func (s *Service) add(ctx context.Context, data []byte) (any, error) {
	return s.changeMembers(ctx, data, audit.KindMemberAdded, "member added", s.dir.AddMember)
}

func (s *Service) remove(ctx context.Context, data []byte) (any, error) {
	return s.changeMembers(ctx, data, audit.KindMemberRemoved, "member removed", s.dir.RemoveMember)
}

func (s *Service) changeMembers(ctx context.Context, data []byte, kind audit.Kind, detail string, change func(context.Context, status.ConversationID, ...status.UserID) (directory.Conversation, error)) (any, error) {
	var r struct {
		admin.MemberRequest
		Members []status.UserID `json:"members"`
	}
	if err := parse(data, &r); err != nil {
		return nil, err
	}
	members, err := oneOrMany(r.Member, r.Members)
	if err != nil {
		return nil, err
	}
	c, err := change(ctx, r.ID, members...)
	if err != nil {
		return nil, err
	}
	for _, member := range members {
		s.recordChange(ctx, kind, r.ID, member, detail)
	}
	return admin.ConversationResponse{Conversation: c}, nil
}

// oneOrMany merges the singular and plural fields of a request. If neither is set, the result
// is one empty value, which the directory rejects.
func oneOrMany[T ~string](one T, many []T) ([]T, error) {
	if len(many) > directory.MaxMembers {
		return nil, admin.ErrBadRequest.Withf("the request lists %d values: send at most %d", len(many), directory.MaxMembers)
	}
	if one != "" || len(many) == 0 {
		many = append(many, one)
	}
	return many, nil
}

func (s *Service) addCategory(ctx context.Context, data []byte) (any, error) {
	return s.changeCategories(ctx, data, audit.KindCategoryAdded, "category added", s.dir.AddCategory)
}

func (s *Service) retireCategory(ctx context.Context, data []byte) (any, error) {
	return s.changeCategories(ctx, data, audit.KindCategoryRetired, "category retired", s.dir.RetireCategory)
}

func (s *Service) changeCategories(ctx context.Context, data []byte, kind audit.Kind, detail string, change func(context.Context, status.ConversationID, ...status.Category) (directory.Conversation, error)) (any, error) {
	var r struct {
		admin.CategoryRequest
		Categories []status.Category `json:"categories"`
	}
	if err := parse(data, &r); err != nil {
		return nil, err
	}
	names, err := oneOrMany(r.Category, r.Categories)
	if err != nil {
		return nil, err
	}
	c, err := change(ctx, r.ID, names...)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		s.recordChange(ctx, kind, r.ID, "", fmt.Sprintf("%s: %s", detail, name))
	}
	return admin.ConversationResponse{Conversation: c, Warnings: s.warnOfCategories(c)}, nil
}

// rawPage is a admin.ListResponse with pre-encoded conversations.
type rawPage struct {
	Conversations []json.RawMessage `json:"conversations"`
	More          bool              `json:"more,omitempty"`
}

func (s *Service) list(ctx context.Context, r searchRequest) (any, error) {
	limit, err := pageLimit(r.Limit)
	if err != nil {
		return nil, err
	}
	list, err := s.search(ctx, r, limit+1)
	if err != nil {
		return nil, err
	}
	bodies, more, err := encodePage(list, limit, s.maxPageBytes())
	return rawPage{Conversations: bodies, More: more}, err
}

func pageLimit(requested int) (int, error) {
	if requested < 0 || requested > maxPageSize {
		return 0, admin.ErrBadRequest.Withf("limit %d is out of range: use 1 to %d", requested, maxPageSize)
	}
	return cmp.Or(requested, maxPageSize), nil
}

// maxPageBytes returns the size limit for the encoded items of a page.
func (s *Service) maxPageBytes() int { return int(s.nc.MaxPayload() / 2) }

// encodePage encodes up to limit items as JSON. It stops before exceeding maxBytes, but always
// includes the first item. more reports whether items remain.
func encodePage[T any](list []T, limit, maxBytes int) (bodies []json.RawMessage, more bool, err error) {
	bodies = []json.RawMessage{}
	for i, v := range list {
		body, err := json.Marshal(v)
		if err != nil {
			return nil, false, err
		}
		maxBytes -= len(body) + 1
		overflows := i > 0 && maxBytes < 0
		if i == limit || overflows {
			return bodies, true, nil
		}
		bodies = append(bodies, body)
	}
	return bodies, false, nil
}
