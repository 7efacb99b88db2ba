package limit_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestWildcardExemptionOfSettingsAndCallout(t *testing.T) {
	for _, c := range []struct {
		perConnection, perConversation int
		// Whether wildcards are exempt if the values are written into empty Options, into the
		// result of DefaultOptions, and into the callout's options.
		inEmpty, inDefaults, inCallout bool
	}{
		{0, 0, true, true, true},
		{0, 10, false, true, false},
		{0, 5, false, false, false},
		{600, 0, false, true, true},
		{600, 10, false, true, false},
		{600, 5, false, false, false},
		{40, 0, false, false, false},
		{40, 10, false, false, false},
		{40, 5, false, false, false},
		{limit.Unlimited, 0, false, false, false},
		{0, limit.Unlimited, false, false, false},
	} {
		limits := limit.CategoryLimits{PerConnection: c.perConnection, PerConversation: c.perConversation}
		check := func(source string, got, want bool) {
			if got != want {
				t.Errorf("%+v in %s: exempt is %t, want %t", limits, source, got, want)
			}
		}
		fill := func(o limit.Options) limit.Options {
			o.Categories.Value = c.perConnection
			o.CategoriesPerConversation.Value = c.perConversation
			return o.WithDefaults()
		}
		check("empty options", fill(limit.Options{}).ExemptWildcards, c.inEmpty)
		check("empty options, filled twice", fill(limit.Options{}).WithDefaults().ExemptWildcards, c.inEmpty)
		check("the default options", fill(limit.DefaultOptions()).ExemptWildcards, c.inDefaults)
		check("the callout", limit.CalloutExemptsWildcards(limits), c.inCallout)
	}
}

func TestWildcardExemptionOfAConnection(t *testing.T) {
	none := limit.CategoryLimits{}
	perConnection := limit.CategoryLimits{PerConnection: 600}
	perConversation := limit.CategoryLimits{PerConversation: 10}
	both := limit.CategoryLimits{PerConnection: 600, PerConversation: 10}
	for _, c := range []struct {
		granted                limit.CategoryLimits
		settingsExempt, hasTag bool
		want                   bool
	}{
		{none, false, false, false},
		{none, false, true, false},
		{none, true, false, true},
		{none, true, true, true},
		{perConversation, false, false, false},
		{perConversation, false, true, false},
		{perConversation, true, false, false},
		{perConversation, true, true, true},
		{perConnection, false, false, false},
		{perConnection, false, true, true},
		{perConnection, true, false, false},
		{perConnection, true, true, true},
		{both, false, false, false},
		{both, false, true, true},
		{both, true, false, false},
		{both, true, true, true},
	} {
		settings := limit.DefaultOptions().MeterRules
		settings.ExemptWildcards = c.settingsExempt
		if got := limit.ApplyGrant(settings, c.granted, c.hasTag).ExemptWildcards; got != c.want {
			t.Errorf("%+v: exempt is %t", c, got)
		}
	}
}

func TestGrantOverridesCategoryLimitsButNotDryRun(t *testing.T) {
	settings := limit.DefaultOptions().MeterRules
	settings.Categories.DryRun = true
	for _, c := range []struct {
		granted                        limit.CategoryLimits
		perConnection, perConversation int
	}{
		{limit.CategoryLimits{}, 600, 10},
		{limit.CategoryLimits{PerConnection: 3}, 3, 10},
		{limit.CategoryLimits{PerConnection: 40}, 40, 40},
		{limit.CategoryLimits{PerConnection: limit.Unlimited}, limit.Unlimited, limit.Unlimited},
		{limit.CategoryLimits{PerConversation: 5}, 600, 5},
		{limit.CategoryLimits{PerConnection: 40, PerConversation: 5}, 40, 5},
	} {
		want := settings
		want.Categories.Value = c.perConnection
		want.CategoriesPerConversation.Value = c.perConversation
		if got := limit.ApplyGrant(settings, c.granted, true); got != want {
			t.Errorf("%+v: got %+v, want %+v", c.granted, got, want)
		}
	}
}
