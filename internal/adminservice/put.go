package adminservice

import (
	"context"
	"encoding/json"

	"github.com/statuswire/statuswire/admin"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/status"
)

// putResponse is the reply of conversation.put.
type putResponse struct {
	Conversation directory.Conversation `json:"conversation"`
	Result       string                 `json:"result"`             // created, updated or unchanged
	Warnings     []string               `json:"warnings,omitempty"` // as in admin.ConversationResponse
}

type putRequest struct {
	admin.CreateRequest
	Created json.RawMessage `json:"created"` // ignored, so that a shown conversation can be sent back
}

// put creates a conversation, or replaces its title, owner, members and categories in one write.
func (s *Service) put(ctx context.Context, r putRequest) (any, error) {
	if _, err := status.ParseConversationID(string(r.ID)); err != nil {
		return nil, admin.ErrInvalid.Withf("%s", err)
	}
	c := directory.Conversation{ID: r.ID, Title: r.Title, Owner: r.Owner, Members: r.Members, Categories: r.Categories}
	var reply putResponse
	switch outcome := s.dir.Import(ctx, []directory.Conversation{c})[0]; outcome.Result {
	case directory.Created:
		reply.Result = "created"
		s.recordChange(ctx, audit.KindConversationCreated, r.ID, r.Owner, "conversation created"+membersSuffix(r.Members))
	case directory.Updated:
		reply.Result = "updated"
		s.recordChange(ctx, audit.KindConversationChanged, r.ID, r.Owner, "conversation replaced"+membersSuffix(r.Members))
	case directory.Unchanged:
		reply.Result = "unchanged"
	default:
		return nil, outcome.Err
	}
	stored, err := s.dir.Conversation(ctx, r.ID)
	// Another request may have changed it since: report what this one wrote.
	c.Created = stored.Created
	reply.Conversation = c.Normalized()
	reply.Warnings = s.warnOfCategories(c)
	return reply, err
}
