// Package tiers reads the directives by which a Go test states when it runs. The gate command
// selects tests with it; plain `go test` ignores the directives.
//
//	//test:tier check    run by `make check`; also test (the default) and release
//	//test:group stress  run by a stage of its own; gate lists the groups
//	//test:browser       repeated in the full Chromium before a release
//	//test:race          the whole package is in the race run of `make check`
//	//test:norace        left out of that race run
//
// A directive stands in the comment directly above a test function, or anywhere above the
// package clause of a _test.go file for all tests of that file. The function's directive wins.
// race is valid only above the package clause.
package tiers

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"strings"
)

// Tier says which make target runs a test.
type Tier string

// The tiers. CI runs Test and Check.
const (
	Test    Tier = "test"    // make test
	Check   Tier = "check"   // make check
	Release Tier = "release" // make test-release
)

// Func is a Test, Fuzz or Example function, with the directives that apply to it.
type Func struct {
	Package string // directory, relative to the root and with slashes
	File    string // also relative to the root
	Name    string
	Tier    Tier
	Group   string // "" without a group directive
	Browser bool
	Race    bool // the package has a race directive
	NoRace  bool
}

// Load returns the tests below the directory root, whatever their build constraints, in the
// order of their files. The error names every unknown, repeated or misplaced directive.
func Load(root string) ([]Func, error) {
	tree := os.DirFS(root)
	var all []Func
	var problems []error
	raced := map[string]bool{}
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist) && name != ".":
			return nil // removed by a server or a build that runs in the tree
		case err != nil:
			return err
		case entry.IsDir() && name != "." && isIgnored(entry.Name()):
			return fs.SkipDir
		case entry.IsDir() || isIgnored(entry.Name()) || path.Ext(name) != ".go":
			return nil
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		tests, race, err := parseFile(name, source)
		all, problems = append(all, tests...), append(problems, err)
		if race {
			raced[path.Dir(name)] = true
		}
		return nil
	})
	if err := errors.Join(append(problems, err)...); err != nil {
		return nil, err
	}
	for i := range all {
		all[i].Race = raced[all[i].Package]
	}
	return all, nil
}

// isIgnored reports whether a file or directory is ignored by the go command, or belongs to npm.
func isIgnored(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasPrefix(name, "_") || name == "testdata" || name == "node_modules"
}
