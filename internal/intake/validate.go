package intake

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// lookupFunc returns the categories of a conversation, like Directory.Categories.
type lookupFunc func(context.Context, status.ConversationID) ([]status.Category, error)

// noLookup is the lookupFunc for a status whose category is known to exist.
var noLookup lookupFunc

// knows reports whether a status needs no lookup.
func (s *Service) knows(t *ingest.Target) bool {
	return isStatus(t) && s.deps.Directory.KnowsCategory(t.Conversation, t.Category)
}

// validate parses a status from any transport into valid.
func (s *Service) validate(valid *ingest.Status, p *ingest.Published, lookup lookupFunc) *status.Error {
	header, ok := natsproto.ParseHeader(p.Header)
	if !ok {
		return ingest.ErrMalformedHeader
	}
	sp := s.beginValidateSpan(header)
	refusal := s.normalize(valid, p, header, lookup)
	if sp != nil {
		endValidateSpan(sp, valid, refusal)
	}
	return refusal
}

// normalize is validate without tracing, for the parsed header of p.
func (s *Service) normalize(valid *ingest.Status, p *ingest.Published, header natsproto.Header, lookup lookupFunc) *status.Error {
	if refusal := valid.SetPayload(p, time.Now()); refusal != nil {
		return refusal
	}
	var unknown *status.Error
	if lookup != nil { // before the id is scoped, because the lookup may find a new generation
		unknown = s.checkCategory(lookup, p.Conversation, p.Category)
	}
	if refusal := valid.SetHeader(header, p.DefaultID, s.idScope(p.Conversation, p.Category)); refusal != nil {
		return refusal
	}
	if s.isDeleted(p.Conversation, valid.Began, unknown) {
		return ingest.Deleted(p.Conversation, p.Data)
	}
	if unknown == nil {
		return s.checkOwners(p.Conversation, valid.Began)
	}
	return unknown
}

// checkCategory returns an error unless the conversation exists and has the category.
func (s *Service) checkCategory(lookup lookupFunc, c status.ConversationID, cat status.Category) *status.Error {
	all, err := lookup(s.tasks.Context(), c)
	switch {
	case errors.Is(err, directory.ErrNotFound):
		return status.ErrUnknownConversation.Withf("unknown conversation %q: create it first", c)
	case err != nil:
		s.opts.Logger.Warn("failed to look up conversation", "conversation", string(c), "error", err)
		return status.ErrUnavailable.Withf("conversation %q cannot be looked up at the moment: publish again with the same id", c)
	}
	if cat == status.RunRequests || slices.Contains(all, cat) {
		return nil
	}
	return status.ErrUnknownCategory.Withf("unknown category %q: conversation %q has %s", cat, c, joinCategories(all))
}

func joinCategories(categories []status.Category) string {
	names := make([]string, len(categories))
	for i, cat := range categories {
		names[i] = string(cat)
	}
	return strings.Join(names, ", ")
}
