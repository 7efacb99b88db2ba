package limit

import "cmp"

// CategoryTags are the limits on categories in a grant, which may come from an external auth callout.
// 0 means that the grant does not have the tag.
type CategoryTags struct {
	PerConnection, PerConversation int
	// ExemptWildcards applies the two only to the categories that a client names.
	ExemptWildcards bool
}

// ApplyGrant returns the settings with the limits on categories that a grant sets. Dry-run flags always
// come from the settings.
func ApplyGrant(settings MeterRules, tags CategoryTags) MeterRules {
	rules := settings
	perConversation := &rules.CategoriesPerConversation.Value
	switch {
	case tags.PerConnection != 0: // unless the other tag follows, they may all be in one conversation
		rules.Categories.Value = tags.PerConnection
		rules.CountWildcards = !tags.ExemptWildcards
		if tags.PerConnection < 0 || tags.PerConnection > *perConversation {
			*perConversation = tags.PerConnection
		}
	case tags.PerConversation != 0:
		rules.CountWildcards = settings.CountWildcards || !tags.ExemptWildcards
	}
	*perConversation = cmp.Or(tags.PerConversation, *perConversation)
	return rules
}
