package adminservice

import (
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

// categoryWarnings reports that the operator's limit refuses a wildcard in the conversation.
func (s *Service) categoryWarnings(c directory.Conversation) []string {
	if err := limit.CheckWildcard(len(c.AllCategories()), s.opts.WildcardCategories); err != nil {
		return []string{"conversation " + string(c.ID) + " " + err.Error()}
	}
	return nil
}

// warnOfCategories is categoryWarnings for a change, which is also logged: a back end may ignore the reply.
func (s *Service) warnOfCategories(c directory.Conversation) []string {
	warnings := s.categoryWarnings(c)
	for _, warning := range warnings {
		s.opts.Logger.Warn("admin: the limit on categories refuses a wildcard", "detail", warning)
	}
	return warnings
}
