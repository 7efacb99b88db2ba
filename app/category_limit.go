package app

import (
	"fmt"
	"slices"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// wildcardCategories returns how many categories a wildcard may cover, or 0 if the settings do not limit that.
func (o Options) wildcardCategories() int {
	if !o.Callout.CountWildcards {
		return 0
	}
	callout := options.Fill(o.Callout, authcallout.DefaultOptions())
	var enforced []int
	if !o.Gateway.Limits.Categories.DryRun {
		enforced = append(enforced, callout.MaxCategories)
	}
	if !o.Gateway.Limits.CategoriesPerConversation.DryRun {
		enforced = append(enforced, callout.MaxCategoriesPerConversation)
	}
	if len(enforced) == 0 {
		return 0
	}
	return slices.Min(enforced)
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
