package config_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/statuswire/statuswire"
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

func TestWildcardsAreExemptUnlessTheFileSetsACategoryLimit(t *testing.T) {
	builtIn := string(statuswire.DefaultConfig())
	for name, c := range map[string]struct {
		text string
		want bool
	}{
		"neither limit":            {"limits { subscriptions: 7 }", true},
		"only a dry run":           {`limits { dry_run: ["categories"] }`, true},
		"default per connection":   {"limits { categories: 600 }", false},
		"lower per connection":     {"limits { categories: 3 }", false},
		"default per conversation": {"limits { categories_per_conversation: 10 }", false},
		"higher per conversation":  {"limits { categories_per_conversation: 40 }", false},
		"the built-in file":        {builtIn, true},
		"an edited built-in file":  {builtIn + "\n# edited\n", false},
	} {
		file := filepath.Join(t.TempDir(), "statuswire.conf")
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		o, err := config.LoadStatuswire(file)
		if err != nil {
			t.Fatal(err)
		}
		inSettings := o.Gateway.Limits.WithDefaults().ExemptWildcards
		inGrants := o.Callout.ExemptsWildcards()
		if inSettings != c.want || inGrants != c.want {
			t.Errorf("%s: exempt in the settings: %t, in grants: %t, want %t", name, inSettings, inGrants, c.want)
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
