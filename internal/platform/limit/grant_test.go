package limit_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestWildcardExemptionOfAConnection(t *testing.T) {
	none := limit.CategoryTags{}
	perConnection := limit.CategoryTags{PerConnection: 600}
	perConversation := limit.CategoryTags{PerConversation: 10}
	both := limit.CategoryTags{PerConnection: 600, PerConversation: 10}
	for _, c := range []struct {
		granted                limit.CategoryTags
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
		settings.CountWildcards = !c.settingsExempt
		c.granted.ExemptWildcards = c.hasTag
		if got := !limit.ApplyGrant(settings, c.granted).CountWildcards; got != c.want {
			t.Errorf("%+v: exempt is %t", c, got)
		}
	}
}

func TestGrantOverridesCategoryTagsButNotDryRun(t *testing.T) {
	settings := limit.DefaultOptions().MeterRules
	settings.Categories.DryRun = true
	for _, c := range []struct {
		granted                        limit.CategoryTags
		perConnection, perConversation int
	}{
		{limit.CategoryTags{}, 600, 10},
		{limit.CategoryTags{PerConnection: 3}, 3, 10},
		{limit.CategoryTags{PerConnection: 40}, 40, 40},
		{limit.CategoryTags{PerConnection: limit.Unlimited}, limit.Unlimited, limit.Unlimited},
		{limit.CategoryTags{PerConversation: 5}, 600, 5},
		{limit.CategoryTags{PerConnection: 40, PerConversation: 5}, 40, 5},
	} {
		want := settings
		want.Categories.Value = c.perConnection
		want.CategoriesPerConversation.Value = c.perConversation
		c.granted.ExemptWildcards = true
		if got := limit.ApplyGrant(settings, c.granted); got != want {
			t.Errorf("%+v: got %+v, want %+v", c.granted, got, want)
		}
	}
}
