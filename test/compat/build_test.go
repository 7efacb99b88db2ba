//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/mod/modfile"
)

// compiling is held while the go command compiles. Releases and their programs share most dependencies,
// and commands that run at once would each compile them.
var compiling sync.Mutex

// goBuild runs `go build` in dir. It omits the version control stamp, which would describe an enclosing
// clone.
func goBuild(dir string, args ...string) error {
	compiling.Lock()
	defer compiling.Unlock()
	_, err := output(dir, "go", append([]string{"build", "-buildvcs=false", "-ldflags=-s -w"}, args...)...)
	return err
}

// buildFlags returns the flags that compile the release fastest. The latest release has the usual ones,
// because it shares packages with the current code in the build cache.
func (r *release) buildFlags() []string {
	if r == latest {
		return nil
	}
	const fast = "/...=-N -l -dwarf=false"
	return []string{"-gcflags=" + modulePath + fast, "-gcflags=github.com/nats-io/nats-server/v2" + fast}
}

// isNATSModule reports whether a module is part of NATS, whose version decides what a release stores.
func isNATSModule(path string) bool {
	return strings.HasPrefix(path, "github.com/nats-io/") || strings.HasPrefix(path, "github.com/synadia-io/")
}

// shareDependencies gives a source tree the latest release's versions of all modules but those of NATS.
// Otherwise gRPC, OpenTelemetry and the like would be compiled for almost every release.
func shareDependencies(dir string) error {
	text, err := output(".", "git", "show", latest.Commit+":go.mod")
	if err != nil {
		return err
	}
	shared, err := modfile.Parse("go.mod", []byte(text), nil)
	if err != nil {
		return err
	}
	edit := []string{"mod", "edit", "-go=" + shared.Go.Version}
	for _, required := range shared.Require {
		if !isNATSModule(required.Mod.Path) {
			edit = append(edit, "-require="+required.Mod.String())
		}
	}
	if _, err := output(dir, "go", edit...); err != nil {
		return err
	}
	sums, err := output(".", "git", "show", latest.Commit+":go.sum")
	if err != nil {
		return err
	}
	own, err := os.ReadFile(filepath.Join(dir, "go.sum"))
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "go.sum"), append(own, sums...), 0o644)
}
