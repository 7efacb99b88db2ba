package config_test

import (
	"testing"

	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

func TestPerConversationLimitInheritsCategoriesLimit(t *testing.T) {
	for text, want := range map[string]limit.Rule{
		"":                        {Value: 10},
		"categories: 3":           {Value: 10},
		"categories: 40":          {Value: 40},
		`dry_run: ["categories"]`: {Value: 10, DryRun: true},
		`categories: 40, categories_per_conversation: 5, dry_run: ["categories"]`: {Value: 5},
	} {
		o, err := config.Parse("statuswire.conf", []byte("limits { "+text+" }"))
		if err != nil {
			t.Fatal(err)
		}
		got := o.Gateway.Limits.WithDefaults().CategoriesPerConversation
		if granted := o.Callout.CategoriesPerConversation(); got != want || granted != want.Value {
			t.Errorf("%q: the gateway has %+v and grants have %d, want %+v", text, got, granted, want)
		}
	}
}

func TestLimitOfLinksFollowsChangedLimitOfUsers(t *testing.T) {
	for text, want := range map[string]limit.Rule{
		``:                                  {Value: 1000},
		`connections_per_user: 50`:          {Value: 1000},
		`connections_per_user: 5`:           {Value: 5},
		`dry_run: ["connections_per_user"]`: {Value: 1000, DryRun: true},
		`connections_per_user: 5, connections_per_link: 70`: {Value: 70},
	} {
		o, err := config.Parse("statuswire.conf", []byte("limits { "+text+" }"))
		if got := o.Gateway.Limits.WithDefaults().ConnectionsPerLink; err != nil || got != want {
			t.Errorf("%q: got %+v and the error %v, want %+v", text, got, err, want)
		}
	}
}
