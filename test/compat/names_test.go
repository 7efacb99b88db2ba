//go:build compat

package compat

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// defaultSettings is the file with every setting, which a test in package config enforces.
const defaultSettings = "config/defaults.conf"

// testdata/settings has the forms that defaultSettings does not use, and the largest values.
func TestReleasedSettingsAreAccepted(t *testing.T) {
	t.Parallel()
	check := func(bin, settings string) error {
		_, err := output(t.TempDir(), bin, "check", "--config", tempFile(t, "statuswire.conf", settings))
		return err
	}
	files := map[string]string{defaultSettings: latest.file(t, defaultSettings)}
	extra, err := filepath.Glob("testdata/settings/*.conf")
	testkit.Must(t, err)
	for _, name := range extra {
		files[name] = readFile(t, name)
	}
	for _, settings := range files {
		testkit.Must(t, check(latest.Binary(t), settings))
	}
	documented := latest.documentedCode(t, ".") // blocks of settings name no language
	maps.DeleteFunc(documented, func(_, text string) bool { return check(latest.Binary(t), text) != nil })
	if len(documented) < 5 {
		t.Fatalf("found only these settings in the manual: %q", documented)
	}
	maps.Copy(files, documented)

	refused := map[string]string{}
	for name, settings := range files {
		if err := check(currentBinary(t), settings); err != nil {
			refused[name] = err.Error()
		}
	}
	checkBreaks(t, "settings", refused)
}

var (
	helpCommand = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*(?: [a-z][a-z-]*)*)  +[A-Z]`)
	helpFlag    = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[a-z-]+)`)
)

func TestReleasedCommandsAndFlagsStillExist(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	help := func(bin, command string) (string, error) {
		return output(dir, bin, append(strings.Fields(command), "--help")...)
	}
	overview, err := help(latest.Binary(t), "")
	testkit.Must(t, err)
	commands := matches(helpCommand, overview)
	if !slices.Contains(commands, "conversation category add") {
		t.Fatalf("found only the commands %q in:\n%s", commands, overview)
	}
	gone := map[string]string{}
	for _, command := range commands {
		before, err := help(latest.Binary(t), command)
		testkit.Must(t, err)
		now, err := help(currentBinary(t), command)
		if err != nil {
			gone[command] = err.Error()
			continue
		}
		flags := matches(helpFlag, before)
		if !slices.Contains(flags, "--help") {
			t.Fatalf("found only the flags %q in:\n%s", flags, before)
		}
		for _, flag := range missingFrom(matches(helpFlag, now), flags) {
			// It may be hidden, or belong to a default subcommand.
			if _, err := help(currentBinary(t), command+" "+flag); err != nil && strings.Contains(err.Error(), "unknown flag") {
				gone[command+" "+flag] = "removed"
			}
		}
	}
	checkBreaks(t, "commands", gone)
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
	before := documentedMetrics(t, latest.Source(t))
	if !slices.Contains(before, "gauge statuswire_connections") {
		t.Fatalf("found only %q", before)
	}
	checkBreaks(t, "metrics", removals(before, documentedMetrics(t, repoRoot(t))))
}

var (
	metricTable = regexp.MustCompile(`(?s)\| (\w+) \| Description \|\n(.*?)\n\n`)
	metricName  = regexp.MustCompile("(?m)^\\| `(statuswire_\\w+)(?:\\{(.*?)\\})?`")
	quotedName  = regexp.MustCompile("`(\\w+)`")
)

// documentedMetrics lists each metric with its type, each of its labels, and the documented
// label values.
func documentedMetrics(t *testing.T, source string) (facts []string) {
	t.Helper()
	tables, reasons, _ := strings.Cut(readFile(t, source, "docs", "reference", "metrics.md"), "### Refusal reasons")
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
