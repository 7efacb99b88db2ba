//go:build compat

package compat

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var publicPackagesByDir memo[[]*types.Package]

// publicPackages returns the packages of the module in dir that another module can import.
func publicPackages(t *testing.T, dir string) []*types.Package {
	t.Helper()
	public, err := publicPackagesByDir.get(dir, func() ([]*types.Package, error) {
		list, err := output(dir, "go", "list", "-e", "-find", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...")
		if err != nil {
			return nil, err
		}
		return loadTypes(dir, 0, slices.DeleteFunc(strings.Fields(list), func(path string) bool {
			return !isPublic(path) || strings.Contains(path, "/node_modules/")
		}))
	})
	testkit.Must(t, err)
	return public
}

// loadTypes loads packages of the module in dir. Unexported types need packages.NeedSyntax.
func loadTypes(dir string, mode packages.LoadMode, paths []string) ([]*types.Package, error) {
	compiling.Lock()
	defer compiling.Unlock()
	all, err := packages.Load(&packages.Config{Dir: dir, Mode: mode | packages.NeedName | packages.NeedTypes}, paths...)
	if err != nil {
		return nil, err
	}
	var loaded []*types.Package
	for _, p := range all {
		if len(p.Errors) > 0 {
			return nil, fmt.Errorf("load %s: %v", p.PkgPath, p.Errors)
		}
		loaded = append(loaded, p.Types)
	}
	return loaded, nil
}
