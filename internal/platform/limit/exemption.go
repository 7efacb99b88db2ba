package limit

import "cmp"

// This file decides whether wildcards are exempt from the two limits on categories.
//
// They are exempt while neither limit is set: the defaults apply only to the categories that a client
// names. Otherwise, adding a category to a conversation could stop every page that subscribes with a
// wildcard. A limit that is set, even to its default, also counts the categories that a wildcard covers.
//
//	the gateway's settings ─▶ MeterRules.ExemptWildcards ───────────┬─▶ ApplyGrant ─▶ Meter
//	the callout's options ─▶ CalloutExemptsWildcards ─▶ a JWT's tag ┘
//
// Once defaults are filled in, the values no longer show what was set. So the field and the tag carry
// the result.

// CategoryLimits are the limits on categories from one source. 0 means that a limit is not set.
type CategoryLimits struct{ PerConnection, PerConversation int }

func (c CategoryLimits) exemptsWildcards() bool { return c == CategoryLimits{} }

// withoutDefaults takes a limit that has its default for one that is not set.
func (c CategoryLimits) withoutDefaults() CategoryLimits {
	if c.PerConnection == DefaultCategories {
		c.PerConnection = 0
	}
	if c.PerConversation == DefaultPerConversation {
		c.PerConversation = 0
	}
	return c
}

// settingsExemptWildcards decides for the gateway's settings, before their defaults are filled in.
func settingsExemptWildcards(settings MeterRules) bool {
	limits := CategoryLimits{PerConnection: settings.Categories.Value, PerConversation: settings.CategoriesPerConversation.Value}
	if settings.ExemptWildcards { // from DefaultOptions, whose values a program may have changed
		limits = limits.withoutDefaults()
	}
	return limits.exemptsWildcards()
}

// CalloutExemptsWildcards decides for the grants of the built-in auth callout. Its default options
// fill in PerConnection, but not PerConversation.
func CalloutExemptsWildcards(limits CategoryLimits) bool {
	limits.PerConnection = limits.withoutDefaults().PerConnection
	return limits.exemptsWildcards()
}

// ApplyGrant returns the settings with the limits on categories that a grant sets. Wildcards are exempt
// only if each source of a limit says so. Dry-run flags always come from the settings.
func ApplyGrant(settings MeterRules, granted CategoryLimits, grantExemptsWildcards bool) MeterRules {
	rules := settings
	rules.Categories.Value = cmp.Or(granted.PerConnection, settings.Categories.Value)
	inherited := PerConversation(settings.CategoriesPerConversation.Value, granted.PerConnection)
	rules.CategoriesPerConversation.Value = cmp.Or(granted.PerConversation, inherited)
	switch {
	case granted.PerConnection != 0: // the limit per conversation follows from it
		rules.ExemptWildcards = grantExemptsWildcards
	case granted.PerConversation != 0:
		rules.ExemptWildcards = settings.ExemptWildcards && grantExemptsWildcards
	}
	return rules
}
