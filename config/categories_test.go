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
