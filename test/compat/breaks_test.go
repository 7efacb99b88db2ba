//go:build compat

package compat

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const breaksFile = "breaks.yaml"

// breakKinds are the kinds of names that breaksFile can list.
var breakKinds = []string{"go", "npm", "python", "javascript", "settings", "commands", "metrics"}

// deliberateBreak is an entry of breaksFile.
type deliberateBreak struct {
	Step  string
	Names map[string][]string `yaml:",inline"` // by kind
}

// checkBreaks requires that the breaks of a kind are exactly the listed ones. found says what has
// happened to each name.
func checkBreaks(t *testing.T, kind string, found map[string]string) {
	t.Helper()
	var listed []deliberateBreak
	testkit.Must(t, yaml.Unmarshal([]byte(readFile(t, breaksFile)), &listed))
	for _, problem := range breakProblems(listed, kind, found) {
		t.Error(problem)
	}
}

func breakProblems(listed []deliberateBreak, kind string, found map[string]string) (problems []string) {
	var names []string
	for _, entry := range listed {
		names = append(names, entry.Names[kind]...)
		if entry.Step == "" || len(missingFrom(breakKinds, slices.Collect(maps.Keys(entry.Names)))) > 0 {
			problems = append(problems, fmt.Sprintf("invalid entry %v in %s: it needs a step, and lists of the kinds %q", entry.Names, breaksFile, breakKinds))
		}
	}
	broken := slices.Collect(maps.Keys(found))
	for _, name := range missingFrom(names, broken) {
		problems = append(problems, fmt.Sprintf("unlisted break %q: %s\nUndo it, or list it under %q in %s, with its upgrade step.", name, found[name], kind, breaksFile))
	}
	for _, name := range missingFrom(broken, names) {
		problems = append(problems, fmt.Sprintf("stale entry %q: it is no break, so remove it from %s", name, breaksFile))
	}
	return problems
}

// removals returns the names that no longer exist, for checkBreaks.
func removals(before, now []string) map[string]string {
	found := map[string]string{}
	for _, name := range missingFrom(now, before) {
		found[name] = "removed"
	}
	return found
}

func TestBreaksMustBeListedExactly(t *testing.T) {
	t.Parallel()
	for entry, want := range map[string]string{
		"{step: Use G., go: [app.F]}":              "",
		"{step: Use G., npm: [app.F]}":             `unlisted break "app.F"`,
		"{step: Use G., go: [app.F, app.H]}":       `stale entry "app.H"`,
		"{go: [app.F]}":                            "invalid entry",
		"{step: Use G., go: [app.F], pyton: [sw]}": "invalid entry",
	} {
		var listed deliberateBreak
		testkit.Must(t, yaml.Unmarshal([]byte(entry), &listed))
		got := strings.Join(breakProblems([]deliberateBreak{listed}, "go", map[string]string{"app.F": "removed"}), "\n")
		if !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", entry, got, want)
		}
	}
}
