//go:build compat && linux

package compat

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const differencesFile = "testdata/differences.yaml"

// difference is a released test that is expected to fail. differencesFile explains the fields.
type difference struct {
	release, file, name string
	with                string
	sometimes           bool
}

type differences []difference

func parseDifferences(text string) (all differences, err error) {
	var groups []struct {
		Reason    string
		Sometimes bool
		Tests     []struct{ Test, With string }
	}
	decoder := yaml.NewDecoder(strings.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&groups); err != nil {
		return nil, fmt.Errorf("%s: %w", differencesFile, err)
	}
	for _, group := range groups {
		for _, entry := range group.Tests {
			fields := strings.SplitN(entry.Test, " ", 3)
			if len(fields) < 3 || entry.With == "" || group.Reason == "" {
				return nil, fmt.Errorf("%s: %q needs the form RELEASE FILE NAME, a text in `with`, and a reason", differencesFile, entry.Test)
			}
			all = append(all, difference{fields[0], fields[1], fields[2], entry.With, group.Sometimes})
		}
	}
	return all, nil
}

// compare returns what is unexpected about the results of a release's files.
func (all differences) compare(release string, files []string, results []result) (problems []string) {
	report := func(file, name, format string, args ...any) {
		problems = append(problems, strings.TrimSpace(release+" "+file+" "+name)+": "+fmt.Sprintf(format, args...))
	}
	for _, test := range results {
		i := slices.IndexFunc(all, func(d difference) bool { return d.release == release && d.isAbout(test) })
		switch {
		case i < 0 && test.failed:
			report(test.file, test.name, "fails. Keep the released behaviour, or give the reason in %s.\n%s", differencesFile, test.output)
		case i < 0:
		case test.failed && !strings.Contains(test.output, all[i].with):
			report(test.file, test.name, "fails, but not with %q.\n%s", all[i].with, test.output)
		case !test.failed && !all[i].sometimes:
			report(test.file, test.name, "passes. Remove it from %s.", differencesFile)
		}
	}
	for _, d := range all {
		if d.release == release && slices.Contains(files, d.file) && !slices.ContainsFunc(results, d.isAbout) {
			report(d.file, d.name, "is listed, but did not run.")
		}
	}
	for _, file := range files {
		if !slices.ContainsFunc(results, func(test result) bool { return test.file == file }) {
			report(file, "", "ran no test.")
		}
	}
	return problems
}

func (d difference) isAbout(test result) bool { return d.file == test.file && d.name == test.name }

func TestOnlyListedDifferencesAreAccepted(t *testing.T) {
	t.Parallel()
	listed, err := parseDifferences(`
- reason: It has changed.
  tests:
    - {test: r1 a.py differs, with: got 2}
    - {test: r2 a.py stays, with: got 2}
    - {test: r1 other.py differs, with: got 2}
- reason: It depends on timing.
  sometimes: true
  tests: [{test: r1 a.py is slow, with: too late}]`)
	testkit.Must(t, err)
	passes := func(name string) result { return result{"a.py", name, false, ""} }
	fails := func(name, output string) result { return result{"a.py", name, true, output} }
	differs, slow := fails("differs", "got 2, want 1"), passes("is slow")
	for name, c := range map[string]struct {
		results []result
		want    []string
	}{
		"as listed":          {[]result{passes("stays"), differs, slow}, nil},
		"late":               {[]result{differs, fails("is slow", "too late")}, nil},
		"not listed":         {[]result{fails("stays", "got 2"), differs, slow}, []string{"r1 a.py stays: fails"}},
		"another failure":    {[]result{fails("differs", "got 3"), fails("is slow", "got 3")}, []string{"r1 a.py differs: fails, but", "r1 a.py is slow: fails, but"}},
		"listed, but passes": {[]result{passes("differs"), slow}, []string{"r1 a.py differs: passes"}},
		"listed, but gone":   {[]result{slow}, []string{"r1 a.py differs: is listed"}},
		"no test":            {nil, []string{"r1 a.py differs: is listed", "r1 a.py is slow: is listed", "r1 a.py: ran no test"}},
	} {
		if got := listed.compare("r1", []string{"a.py"}, c.results); !slices.EqualFunc(got, c.want, strings.HasPrefix) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
	for _, text := range []string{`[{tests: [{test: r f n, with: w}]}]`, `[{reason: r, tests: [{test: r f n}]}]`, `[{reason: r, tests: [{test: r f, with: w}]}]`, `[{why: r}]`} {
		if _, err := parseDifferences(text); err == nil {
			t.Errorf("%s is accepted", text)
		}
	}
}
