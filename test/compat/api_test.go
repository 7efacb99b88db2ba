//go:build compat

package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestGoAPIIsBackwardCompatible(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r *release) {
		found := incompatibleChanges(loadAPI(t, r.Source(t)), loadAPI(t, repoRoot(t)))
		checkChanges(t, found, apiExceptions[r.Name])
	})
}

// checkChanges reports the incompatible changes that are not among the exceptions. found maps the
// stable part of each message to the whole.
func checkChanges(t *testing.T, found map[string]string, exceptions []apiException) {
	t.Helper()
	for _, exception := range exceptions {
		for _, change := range exception.changes {
			if _, ok := found[change]; !ok {
				t.Errorf("stale exception %q (%s): remove it from apiexceptions_test.go", change, exception.reason)
			}
			delete(found, change)
		}
	}
	for _, change := range slices.Sorted(maps.Keys(found)) {
		t.Errorf("%s\nKeep it and mark it deprecated. Only if no outside program can use it, add %q to apiexceptions_test.go.", found[change], change)
	}
}

// changeDetail matches the end of an apidiff message, which names current types and changes
// when they move.
var changeDetail = regexp.MustCompile(`(: changed|: value changed|: no longer implements) .*`)

// incompatibleChanges returns apidiff's messages, keyed by their stable part, which uses the
// release's type names.
func incompatibleChanges(released, current *types.Package) map[string]string {
	found := map[string]string{}
	for _, c := range apidiff.Changes(released, current).Changes {
		if !c.Compatible {
			message := strings.ReplaceAll(c.Message, exportedPrefix, "")
			found[changeDetail.ReplaceAllString(message, "$1")] = message
		}
	}
	return found
}

func TestAPICheckFollowsInternalTypes(t *testing.T) {
	t.Parallel()
	const whole = "type T struct{ N int; Sub *S }; type S struct{ M int }; func (*T) Do() {}"
	released := sampleAPI(t, "internal/a", whole, "func F() {}")
	for _, c := range []struct{ name, internal, public, want string }{
		{"only moved", whole, "func F() {}", ""},
		{"renamed", strings.ReplaceAll(strings.ReplaceAll(whole, "*S", "*R"), "type S", "type R"), "func F() {}", ""},
		{"function removed", whole, "", "app.F: removed"},
		{"field removed", strings.Replace(whole, "N int;", "", 1), "func F() {}", "internal/a.T.N: removed"},
		{"nested field changed", strings.Replace(whole, "M int", "M string", 1), "func F() {}", "internal/a.S.M: changed"},
		{"method removed", strings.Replace(whole, "Do", "do", 1), "func F() {}", "(*internal/a.T).Do: removed"},
		{"not comparable", strings.Replace(whole, "M int", "M int; x []int", 1), "func F() {}", "internal/a.S: old is comparable, new is not"},
	} {
		found := incompatibleChanges(released, sampleAPI(t, "internal/area/b", c.internal, c.public))
		if got := strings.Join(slices.Sorted(maps.Keys(found)), "; "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

// sampleAPI returns the API of a package app whose Options hold the type T of an internal
// package.
func sampleAPI(t *testing.T, internalPath, internalSource, publicSource string) *types.Package {
	t.Helper()
	check := func(path, source string, imported *types.Package) *types.Package {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "sample.go", source, 0)
		testkit.Must(t, err)
		p, err := (&types.Config{Importer: onlyImport{imported}}).Check(modulePath+"/"+path, files, []*ast.File{file}, nil)
		testkit.Must(t, err)
		return p
	}
	inner := check(internalPath, "package inner; "+internalSource, nil)
	return flatten([]*types.Package{check("app", `package app; import "inner"; type Options struct{ Part inner.T }; `+publicSource, inner)})
}

type onlyImport struct{ pkg *types.Package }

func (i onlyImport) Import(string) (*types.Package, error) { return i.pkg, nil }
