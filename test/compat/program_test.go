//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The programs in testdata/programs stand for those that users have written after the latest release's
// manual. Change one only with an upgrade step in the changelog.
func TestReleasedGoProgramStillRuns(t *testing.T) {
	t.Parallel()
	dir := outsideModule(t, repoRoot(t))
	writeFile(t, filepath.Join(dir, "main.go"), readFile(t, "testdata", "programs", "main.go"))
	testkit.Must(t, goBuild(dir, withoutOptimization, "-o", "program", "."))
	out, err := output(t.TempDir(), filepath.Join(dir, "program"), t.TempDir())
	testkit.Must(t, err)
	if strings.TrimSpace(out) != "ok" {
		t.Errorf("the program printed %q, want ok", out)
	}
}

// asPackage turns a program into a package, which needs no linking.
var asPackage = strings.NewReplacer("package main", "package program", "func main()", "func Main()")

const outsidePath = "example.com/outside"

// withoutOptimization compiles the packages of an outside module faster.
const withoutOptimization = "-gcflags=./...=-N -l -dwarf=false"

// outsideModule returns the directory of an empty module that can import the source tree. The two form a
// workspace: with a replace directive, the tree's packages would have other keys in the build cache.
func outsideModule(t *testing.T, library string) string {
	dir := t.TempDir()
	for _, args := range [][]string{{"mod", "init", outsidePath}, {"work", "init", ".", library}} {
		_, err := output(dir, "go", args...)
		testkit.Must(t, err)
	}
	return dir
}

// The examples and the manual have programs that need a browser or a cluster to run.
func TestReleasedGoExamplesStillCompile(t *testing.T) {
	t.Parallel()
	dir := outsideModule(t, repoRoot(t))
	found := 0
	for name, text := range latest.documentedCode(t, ".go") {
		isWhole := strings.Contains(text, "package main\n") || strings.HasSuffix(name, "_test.go")
		if isWhole && !strings.Contains(text, modulePath+"/internal/") && !strings.HasPrefix(name, riverExample) {
			writeFile(t, filepath.Join(dir, strings.Replace(name, "_test.go", ".go", 1)), asPackage.Replace(withoutEmbeds.Replace(text)))
			found++
		}
	}
	if found < 3 {
		t.Errorf("found only %d programs", found)
	}
	writeFile(t, filepath.Join(dir, "broadcaster", "helpers.go"), exampleHelpers)
	testkit.Must(t, goBuild(dir, withoutOptimization, "./..."))
}

var withoutEmbeds = strings.NewReplacer("//go:embed", "//")

// exampleHelpers declares what the library's examples take from another test file.
const exampleHelpers = `package broadcaster_test

import (
	"github.com/nats-io/nats.go"
	"github.com/statuswire/statuswire/broadcaster"
)

var serve func() (*nats.Conn, func())
var connect func() (*broadcaster.Publisher, func())
`

// riverExample is a module of its own.
const riverExample = "examples/river/"

func TestReleasedRiverExampleStillCompiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, os.DirFS(filepath.Join(latest.Source(t), riverExample))))
	for _, name := range []string{"go.mod", "go.sum"} { // they have the current library's requirements
		writeFile(t, filepath.Join(dir, name), readFile(t, repoRoot(t), riverExample, name))
	}
	_, err := output(dir, "go", "mod", "edit", "-replace="+modulePath+"="+repoRoot(t))
	testkit.Must(t, err)
	testkit.Must(t, goBuild(dir, "./..."))
}
