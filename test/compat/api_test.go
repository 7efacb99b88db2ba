//go:build compat

package compat

import (
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// apidiff compares the types of internal packages by name alone. The released programs cover the
// fields that the manual shows of them.
func TestGoAPIIsBackwardCompatible(t *testing.T) {
	t.Parallel()
	released, current := publicPackages(t, latest.Source(t)), publicPackages(t, repoRoot(t))
	if released["broadcaster"] == nil {
		t.Fatalf("found only the packages %v", released)
	}
	found := map[string]string{}
	for path, before := range released {
		if current[path] == nil {
			found[path] = "removed"
			continue
		}
		for _, change := range apidiff.Changes(before, current[path]).Changes {
			name, what, _ := strings.Cut(change.Message, ": ")
			if !change.Compatible && !hasOnlyMoved(what) {
				found[path+"."+withoutPointer.Replace(name)] = what
			}
		}
	}
	checkBreaks(t, "go", found)
}

var internalPackage = regexp.MustCompile(regexp.QuoteMeta(modulePath) + `/internal/[\w/]+\.`)

// hasOnlyMoved reports whether a change concerns only the path of an internal type, which no program can name.
func hasOnlyMoved(change string) bool {
	before, now, _ := strings.Cut(internalPackage.ReplaceAllString(change, "internal."), " to ")
	return before == "changed from "+now
}

// withoutPointer turns (*T).Method into T.Method.
var withoutPointer = strings.NewReplacer("(*", "", ")", "")

// publicPackages returns the packages of a source tree that promise an API, by their short path.
func publicPackages(t *testing.T, dir string) map[string]*types.Package {
	t.Helper()
	list, err := output(dir, "go", "list", "-find", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...")
	testkit.Must(t, err)
	paths := slices.DeleteFunc(strings.Fields(list), func(path string) bool {
		return strings.Contains(path+"/", "/internal/") || strings.HasPrefix(path, modulePath+"/test/") || path == modulePath+"/authcallout"
	})
	public := map[string]*types.Package{}
	for _, p := range loadTypes(t, packages.Config{Dir: dir}, paths) {
		public[shortPath(p)] = p
	}
	return public
}
