//go:build compat

package compat

import (
	"go/types"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const modulePath = "github.com/statuswire/statuswire"

func inModule(p *types.Package) bool {
	return p != nil && strings.HasPrefix(p.Path()+"/", modulePath+"/")
}

// shortPath returns a package's path within the module.
func shortPath(p *types.Package) string { return strings.TrimPrefix(p.Path(), modulePath+"/") }

// loadTypes loads packages with their types. Unexported types need the mode packages.NeedSyntax.
func loadTypes(t *testing.T, config packages.Config, paths []string) (loaded []*types.Package) {
	t.Helper()
	compiling.Lock()
	defer compiling.Unlock()
	config.Mode |= packages.NeedName | packages.NeedTypes
	all, err := packages.Load(&config, paths...)
	testkit.Must(t, err)
	for _, p := range all {
		if len(p.Errors) > 0 {
			t.Fatalf("load %s: %v", p.PkgPath, p.Errors)
		}
		loaded = append(loaded, p.Types)
	}
	return loaded
}
