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
		found := incompatibleChanges(publicPackages(t, r.Source(t)), publicPackages(t, repoRoot(t)))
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
// release's type names. The release alone decides which types are opaque.
func incompatibleChanges(released, current []*types.Package) map[string]string {
	found := map[string]string{}
	for _, c := range apidiff.Changes(flatten(released, usableTypes(released)), flatten(current, nil)).Changes {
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

func TestAPICheckFreesOnlyOpaqueTypes(t *testing.T) {
	t.Parallel()
	const inner = `
		type Store struct{ Old int }
		type Level int; func (Level) Old() {}; const High Level = 1
		type Plain interface{ Old(string) }
		type Private interface{ Old(*Secret) }
		type Secret struct{}`
	// The break renames every member, and makes Store incomparable.
	broken := strings.NewReplacer("Old int", "New []int", "Old", "New").Replace(inner)
	for _, c := range []struct {
		name, public string
		frozen       bool
	}{
		{"pointer parameter", "func F(*inner.Store)", false},
		{"pointer in an input-only struct", "type Deps struct{ S *inner.Store }", false},
		{"hidden field", "type R struct{ s *inner.Store }", false},
		{"callback that cannot be written", "func F(func(inner.Store))", false},
		{"interface that cannot be implemented", "func F(inner.Private)", false},
		{"public interface without a value", "type I interface{ Get() *inner.Store }; func F(I)", false},

		{"result", "func F() *inner.Store", true},
		{"parameter and result", "func F(*inner.Store); func G() map[int]*inner.Store", true},
		{"result of a method", "type R struct{}; func (R) F() *inner.Store", true},
		{"result of a returned function", "func F() func() *inner.Store", true},
		{"alias", "type S = inner.Store", true},
		{"constant", "const C = inner.High", true},
		{"variable", "var V *inner.Store", true},
		{"field", "type R struct{ S *inner.Store }", true},
		{"promoted field", "type r struct{ *inner.Store }; type R struct{ r }", true},
		{"type argument", "type Box[V any] struct{ V V }; func F() Box[*inner.Store]", true},
		{"value parameter", "func F(inner.Store)", true},
		{"value in an input-only struct", "type Deps struct{ S inner.Store }", true},
		{"parameter that the callee fills", "func F(chan *inner.Store)", true},
		{"argument of a callback", "type I interface{ Get() *inner.Store }; func F(func(I))", true},
		{"returned interface", "func F() inner.Private", true},
		{"interface that can be implemented", "func F(inner.Plain)", true},
		{"interface implemented through an alias", "func F(inner.Private); type S = inner.Secret", true},
		{"interface that a public type implements", "func F(inner.Private); type R struct{}; func (*R) Old(*inner.Secret)", true},
	} {
		released := samplePackage(t, "gateway", "internal/a", inner, c.public)
		found := incompatibleChanges(released, samplePackage(t, "gateway", "internal/a", broken, c.public))
		if caught := len(found) > 0; caught != c.frozen {
			t.Errorf("%s: got the changes %q, want frozen = %v", c.name, found, c.frozen)
		}
		if listed := slices.ContainsFunc(listAPI(released), regexp.MustCompile(`^internal/\S+\.Old `).MatchString); listed != c.frozen {
			t.Errorf("%s: listed = %v, want %v", c.name, listed, c.frozen)
		}
	}
}

func TestAPICheckSeesComparabilityOfOpaqueFields(t *testing.T) {
	t.Parallel()
	released := sampleAPI(t, "internal/a", "type T struct{ s S }; type S struct{}", "")
	current := sampleAPI(t, "internal/a", "type T struct{ s S }; type S struct{ x []int }", "")
	if found := incompatibleChanges(released, current); found["app.Options: old is comparable, new is not"] == "" {
		t.Errorf("got %q, want a change of app.Options", found)
	}
}

// sampleAPI returns a package app whose Options hold the type T of an internal package.
func sampleAPI(t *testing.T, internalPath, internalSource, publicSource string) []*types.Package {
	t.Helper()
	return samplePackage(t, "app", internalPath, internalSource, "type Options struct{ Part inner.T }; "+publicSource)
}

// samplePackage returns a public package that imports an internal one as "inner".
func samplePackage(t *testing.T, name, internalPath, internalSource, publicSource string) []*types.Package {
	t.Helper()
	check := func(path, source string, imported *types.Package) *types.Package {
		files := token.NewFileSet()
		file, err := parser.ParseFile(files, "sample.go", source, 0)
		testkit.Must(t, err)
		p, err := (&types.Config{Importer: onlyImport{imported}, IgnoreFuncBodies: true}).Check(modulePath+"/"+path, files, []*ast.File{file}, nil)
		testkit.Must(t, err)
		return p
	}
	inner := check(internalPath, "package inner; "+internalSource, nil)
	return []*types.Package{check(name, "package "+name+`; import "inner"; `+publicSource, inner)}
}

type onlyImport struct{ pkg *types.Package }

func (i onlyImport) Import(string) (*types.Package, error) { return i.pkg, nil }
