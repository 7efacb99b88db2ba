//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A release's defaultSettings contain every setting, which a test in package config enforces.
// testdata/settings covers the forms that they do not use.
func TestReleasedSettingsAreAccepted(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		extra, err := filepath.Abs(filepath.Join("testdata", "settings", r.Name+".conf"))
		testkit.Must(t, err)
		for _, file := range []string{filepath.Join(r.Source(t), r.defaultSettings()), extra} {
			for _, bin := range []string{r.Binary(t), currentBinary(t)} {
				if _, err := output(t.TempDir(), bin, "check", "--config", file); err != nil {
					t.Error(err)
				}
			}
		}
	})
}

var (
	helpCommand = regexp.MustCompile(`(?m)^  ([a-z]+(?: [a-z]+)*)  +[A-Z]`)
	helpFlag    = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[a-z-]+)`)
)

func TestReleasedCommandsAndFlagsStillExist(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var pages memo[string]
	help := func(bin, command string) (string, error) {
		return pages.get(bin+" "+command, func() (string, error) {
			return output(dir, bin, append(strings.Fields(command), "--help")...)
		})
	}
	forEachRelease(t, func(t *testing.T, r *release) {
		overview, err := help(r.Binary(t), "")
		testkit.Must(t, err)
		commands := matches(helpCommand, overview)
		if !slices.Contains(commands, "conversation category add") {
			t.Fatalf("found only the commands %q in:\n%s", commands, overview)
		}
		for _, command := range commands {
			before, err := help(r.Binary(t), command)
			testkit.Must(t, err)
			now, err := help(currentBinary(t), command)
			if err != nil {
				t.Errorf("the command %q is gone: %v", command, err)
				continue
			}
			flags := matches(helpFlag, before)
			if !slices.Contains(flags, "--help") {
				t.Fatalf("found only the flags %q in:\n%s", flags, before)
			}
			for _, flag := range flags {
				if slices.Contains(matches(helpFlag, now), flag) {
					continue
				}
				// It may be hidden, or belong to a default subcommand.
				if _, err := help(currentBinary(t), command+" "+flag); err != nil && strings.Contains(err.Error(), "unknown flag") {
					t.Errorf("the flag %s of %q is gone", flag, command)
				}
			}
		}
	})
}

// matches returns every group that matched.
func matches(pattern *regexp.Regexp, text string) []string {
	var all []string
	for _, groups := range pattern.FindAllStringSubmatch(text, -1) {
		all = append(all, groups[1:]...)
	}
	return slices.DeleteFunc(all, func(s string) bool { return s == "" })
}

// The tables of docs/reference/metrics.md are generated from the registry, and a test of the metrics
// package fails when they differ. A running server would show only the metrics in use.
func TestReleasedMetricsStillExist(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		before, now := documentedMetrics(t, r.Source(t)), documentedMetrics(t, repoRoot(t))
		if !slices.Contains(before, "gauge statuswire_connections") {
			t.Fatalf("found only %q", before)
		}
		for _, fact := range before {
			if !slices.Contains(now, fact) {
				t.Errorf("%s is gone", fact)
			}
		}
	})
}

var (
	metricTable = regexp.MustCompile(`(?s)\| (\w+) \| Description \|\n(.*?)\n\n`)
	metricName  = regexp.MustCompile("(?m)^\\| `(statuswire_\\w+)(?:\\{(.*?)\\})?`")
	// The layout up to 0.3 has one table of metrics and one of reasons.
	metricRow  = regexp.MustCompile("(?m)^\\| `(statuswire_\\w+)` \\| (\\w+) \\|([^|]*)\\|")
	reasonRow  = regexp.MustCompile("(?m)^\\| `(\\w+)` \\|[^|]*\\|$")
	quotedName = regexp.MustCompile("`(\\w+)`")
)

// documentedMetrics lists each metric with its type, each of its labels, and the documented
// label values.
func documentedMetrics(t *testing.T, source string) []string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(source, "docs", "reference", "metrics.md"))
	if os.IsNotExist(err) { // its path in 0.1 and 0.2
		page, err = os.ReadFile(filepath.Join(source, "docs", "metrics.md"))
	}
	testkit.Must(t, err)
	var facts []string
	if tables, reasons, ok := strings.Cut(string(page), "### Refusal reasons"); ok {
		for _, table := range metricTable.FindAllStringSubmatch(tables, -1) {
			for _, row := range metricName.FindAllStringSubmatch(table[2], -1) {
				facts = append(facts, strings.ToLower(table[1])+" "+row[1])
				for label := range strings.FieldsSeq(strings.ReplaceAll(row[2], ",", " ")) {
					facts = append(facts, "label "+label+" of "+row[1])
				}
			}
		}
		for _, value := range matches(quotedName, reasons) {
			facts = append(facts, "label value "+value)
		}
		return facts
	}
	for _, row := range metricRow.FindAllStringSubmatch(string(page), -1) {
		facts = append(facts, row[2]+" "+row[1])
		for _, label := range matches(quotedName, row[3]) {
			facts = append(facts, "label "+label+" of "+row[1])
		}
	}
	for _, value := range matches(reasonRow, string(page)) {
		facts = append(facts, "label value "+value)
	}
	return facts
}
