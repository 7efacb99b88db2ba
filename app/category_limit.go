package app

import (
	"cmp"
	"fmt"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

// wildcardCategories returns how many categories a wildcard may cover, or 0 if the settings do not limit that.
func (o Options) wildcardCategories() int {
	callout := o.Callout
	callout.MaxCategories = cmp.Or(callout.MaxCategories, authcallout.DefaultOptions().MaxCategories)
	if callout.ExemptsWildcards() || o.Gateway.Limits.CategoriesPerConversation.DryRun {
		return 0
	}
	return min(callout.CategoriesPerConversation(), callout.MaxCategories)
}

func (o Options) categoryWarnings() []error {
	if o.Directory.Kind != external.Token {
		return nil
	}
	if err := limit.CheckWildcard(len(o.Directory.Token.AllCategories()), o.wildcardCategories()); err != nil {
		return []error{fmt.Errorf("with directory.custom_categories, each conversation %w", err)}
	}
	return nil
}
