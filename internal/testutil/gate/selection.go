package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/statuswire/statuswire/internal/testutil/tiers"
)

// buildTags are the tags whose prerequisites `make test-changed` installs.
var buildTags = []string{"e2e", "compat"}

var (
	// npmTest matches the tests that `npm test` runs, and captures the directory of their package.
	npmTest = regexp.MustCompile(`^([^/]+)/test/.*\.m?[jt]sx?$`)
	// testInput matches the other files that Go tests run or read.
	testInput = regexp.MustCompile(`^test/.*\.m?[jt]s$|(^|/)testdata/`)
)

// selection holds the tests that changed since a commit, including uncommitted work.
type selection struct {
	suites  []*suite // suites with directly edited tests come first
	omitted []string // changed, but not repeated; each with the reason
}

func selectChanged(ctx context.Context, since string) (*selection, error) {
	edited, err := gitFiles(ctx, "diff", "-z", "--name-only", "--no-renames", since, "--")
	if err != nil {
		return nil, fmt.Errorf("cannot compare with %q; set SINCE to a commit: %w", since, err)
	}
	added, err := gitFiles(ctx, "ls-files", "-z", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	packages, err := loadTests(ctx)
	if err != nil {
		return nil, err
	}
	plan, err := loadPlan()
	if err != nil {
		return nil, err
	}

	var s selection
	changed := slices.Concat(edited, added)
	before := map[string]bool{} // by directory and tokens, so a move within a package is no change
	inputs := map[string]bool{} // true once a test mentions the file
	for _, file := range changed {
		if strings.HasSuffix(file, "_test.go") {
			// If the file was missing or invalid, all its declarations are new.
			source, _ := command(ctx, "git", "show", since+":"+file).Output()
			old, _ := parseDeclarations(file, source)
			for _, d := range old {
				before[path.Dir(file)+" "+d.tokens] = true
			}
		} else if _, err := os.Stat(file); err != nil {
			continue // deleted
		} else if m := npmTest.FindStringSubmatch(file); m != nil {
			if !slices.ContainsFunc(s.suites, func(other *suite) bool { return other.dir == m[1] }) {
				s.suites = append(s.suites, &suite{dir: m[1], npm: true, tests: []string{npmTestName}})
			}
		} else if testInput.MatchString(file) {
			inputs[file] = false
		}
	}

	var later []*suite
	for _, dir := range slices.Sorted(maps.Keys(packages)) {
		direct, indirect := affectedTests(packages[dir], func(d declaration) bool {
			isChanged := slices.Contains(changed, d.file) && !before[dir+" "+d.tokens]
			for file := range inputs {
				if topDirectory(file) == topDirectory(dir) && d.mentions(file) {
					inputs[file], isChanged = true, true
				}
			}
			return isChanged
		})
		s.suites = append(s.suites, s.goSuites(dir, direct, plan)...)
		later = append(later, s.goSuites(dir, indirect, plan)...)
	}
	s.suites = append(s.suites, later...)
	for _, file := range slices.Sorted(maps.Keys(inputs)) {
		if !inputs[file] {
			s.omitted = append(s.omitted, file+": no Go test names this file")
		}
	}
	return &s, nil
}

func topDirectory(file string) string {
	top, _, _ := strings.Cut(file, "/")
	return top
}

// goSuites groups tests by how they are built. Unit tests get the race detector unless they
// opt out of it. End-to-end tests do not: the server is another process.
func (s *selection) goSuites(dir string, tests []declaration, plan []plannedTest) []*suite {
	raced, plain := &suite{dir: dir, race: true}, &suite{dir: dir}
	for _, d := range tests {
		name := d.names[0]
		i := slices.IndexFunc(plan, func(test plannedTest) bool { return test.File == d.file && test.Name == name })
		switch {
		case i < 0: // in a directory that the go command ignores
		case plan[i].Tier == tiers.Release || plan[i].Group != "":
			s.omitted = append(s.omitted, dir+": "+name+" belongs to make "+plan[i].stages[0])
		case !plan[i].NoRace && builds(d.file, "race"):
			raced.tests = append(raced.tests, name)
		case builds(d.file, buildTags...):
			plain.tests = append(plain.tests, name)
		default:
			s.omitted = append(s.omitted, dir+": "+name+" needs another platform")
		}
	}
	return slices.DeleteFunc([]*suite{raced, plain}, func(s *suite) bool { return len(s.tests) == 0 })
}

// loadTests returns the declarations of all Go test files, by directory.
func loadTests(ctx context.Context) (map[string][]declaration, error) {
	files, err := gitFiles(ctx, "ls-files", "-z", "--cached", "--others", "--exclude-standard", "*_test.go", ":!*testdata/*")
	if err != nil {
		return nil, err
	}
	packages := map[string][]declaration{}
	for _, file := range files {
		source, err := os.ReadFile(file)
		if os.IsNotExist(err) {
			continue // deleted, but not committed yet
		}
		if err != nil {
			return nil, err
		}
		declarations, err := parseDeclarations(file, source)
		if err != nil {
			return nil, err
		}
		packages[path.Dir(file)] = append(packages[path.Dir(file)], declarations...)
	}
	return packages, nil
}

// gitFiles runs a git command that prints file names, separated by NUL.
func gitFiles(ctx context.Context, args ...string) ([]string, error) {
	var stderr strings.Builder
	cmd := command(ctx, append([]string{"git"}, args...)...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 }), nil
}
