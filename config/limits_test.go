package config_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestEachLimitChangesOnlyItself(t *testing.T) {
	for _, s := range limit.Settings() {
		for _, value := range []int{s.Default, 7, 700} {
			for _, dryRun := range []string{"", string(s.Name)} {
				text := fmt.Sprintf("limits { %s: %d, dry_run: [%s] }", s.Name, value, dryRun)
				o, err := config.Parse("statuswire.conf", []byte(text))
				testkit.Must(t, err)
				want := limit.DefaultOptions()
				*want.Rule(s.Name) = limit.Rule{Value: value, DryRun: dryRun != ""}
				if got := o.Gateway.Limits.WithDefaults(); got != want {
					t.Errorf("%s: the gateway has %+v", text, got)
				}
				granted := options.Fill(o.Callout, authcallout.DefaultOptions())
				if granted.MaxCategories != want.Categories.Value || granted.MaxCategoriesPerConversation != want.CategoriesPerConversation.Value || granted.CountWildcards {
					t.Errorf("%s: grants have %+v", text, granted)
				}
			}
		}
	}
}

func TestCountWildcardsAppliesToTheGatewayAndToGrants(t *testing.T) {
	o, err := config.Parse("statuswire.conf", []byte("limits { count_wildcards: true }"))
	if err != nil || !o.Gateway.Limits.CountWildcards || !o.Callout.CountWildcards {
		t.Errorf("got %+v, %+v, %v", o.Gateway.Limits, o.Callout, err)
	}
}

func TestCheckNamesTheLineThatKeepsALimit(t *testing.T) {
	addition := regexp.MustCompile("(?:add|and) `([^`]*)` to limits")
	for text, want := range map[string][]string{
		`subscriptions: 7`:                                    nil,
		`connections_per_user: 50`:                            nil,
		`connections_per_user: 5`:                             {"connections_per_link: 5"},
		`connections_per_user: 5, connections_per_link: 1000`: nil,
		`categories: 3`:                                       {"count_wildcards: true"},
		`categories: 40`:                                      {"count_wildcards: true", "categories_per_conversation: 40"},
		`categories_per_conversation: 10`:                     {"count_wildcards: true"},
		`categories: 40, categories_per_conversation: 10, count_wildcards: false`: nil,
		`dry_run: [categories, connections_per_user]`:                             {"connections_per_link", "categories_per_conversation"},
		`connections_per_user: 5, dry_run: [connections_per_user]`:                {"connections_per_link: 5", "connections_per_link"},
		`categories: 600, categories_per_conversation: 10`:                        nil,
		`dry_run: [categories, categories_per_conversation]`:                      nil,
	} {
		file := filepath.Join(t.TempDir(), "statuswire.conf")
		write(t, file, "limits {\n"+text+"\n}")
		var log strings.Builder
		logger := slog.New(slog.NewTextHandler(&log, nil))
		o, err := config.Load(config.Files{Statuswire: file}, logger)
		testkit.Must(t, err)
		o.Report(logger)
		var got []string
		for _, m := range addition.FindAllStringSubmatch(log.String(), -1) {
			got = append(got, m[1])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got\n%s\nwant the lines %q", text, &log, want)
		}
	}
}

func TestEmbeddingProgramIsToldOfALimitThatFollowed(t *testing.T) {
	var o app.Options
	o.Callout.MaxCategories = 1000
	var log strings.Builder
	o.Report(slog.New(slog.NewTextHandler(&log, nil)))
	if !strings.Contains(log.String(), "`categories_per_conversation: 1000`") {
		t.Errorf("got %s", &log)
	}
}
