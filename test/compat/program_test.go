//go:build compat

package compat

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

var againstRelease = flag.Bool("against-release", false, "build each outside program against its own release, to check a new program")

// TestReleasedGoProgramsStillRun builds testdata/programs/<release> in a separate module, which
// cannot import internal packages, and runs it. Never edit a program to make it pass: it
// represents programs that users have written.
func TestReleasedGoProgramsStillRun(t *testing.T) {
	t.Parallel()
	var all string
	if !*againstRelease {
		all = buildPrograms(t, repoRoot(t), releases...)
	}
	forEachRelease(t, func(t *testing.T, r *release) {
		bin := all
		if *againstRelease {
			bin = buildPrograms(t, r.Source(t), r)
		}
		out, err := output(t.TempDir(), bin, t.TempDir(), r.Name)
		testkit.Must(t, err)
		if strings.TrimSpace(out) != "ok" {
			t.Errorf("the program printed %q, want ok", out)
		}
	})
}

// asPackage turns a program into a package, which needs no linking.
var asPackage = strings.NewReplacer("package main", "package program", "func main()", "func Main()")

// buildPrograms builds the releases' programs against a source tree. To link only once,
// each becomes a package of one binary, whose second argument names the release.
func buildPrograms(t *testing.T, library string, targets ...*release) string {
	dir := outsideModule(t, library)
	write := func(name, text string) { writeFile(t, filepath.Join(dir, name), text) }
	write("main.go", `package main; import "os"; var programs = map[string]func(){}; func main() { programs[os.Args[2]]() }`)
	for _, r := range targets {
		write(r.Name+".go", fmt.Sprintf(`package main; import "example.com/outside/%s"; func init() { programs[%[1]q] = program.Main }`, r.Name))
		for _, source := range []string{r.Name, "shared"} {
			files, err := filepath.Glob(filepath.Join("testdata", "programs", source, "*.go"))
			testkit.Must(t, err)
			for _, file := range files {
				write(filepath.Join(r.Name, filepath.Base(file)), asPackage.Replace(readFile(t, file)))
			}
		}
	}
	testkit.Must(t, goBuild(dir, withoutOptimization, "-o", "programs", "."))
	return filepath.Join(dir, "programs")
}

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
	for _, r := range releasesInScope(releases[0].Name) {
		found := 0
		for name, text := range r.documentedCode(t, ".go") {
			isWhole := strings.Contains(text, "package main\n") || strings.HasSuffix(name, "_test.go")
			if isWhole && !strings.Contains(text, modulePath+"/internal/") && !strings.HasPrefix(name, riverExample) {
				writeFile(t, filepath.Join(dir, r.Name, strings.Replace(name, "_test.go", ".go", 1)), asPackage.Replace(withoutEmbeds.Replace(text)))
				found++
			}
		}
		if r.atLeast("118e086e") {
			writeFile(t, filepath.Join(dir, r.Name, "broadcaster", "helpers.go"), exampleHelpers)
		}
		if found < 3 {
			t.Errorf("found only %d programs of %s", found, r.Name)
		}
	}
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
	forEachReleaseSince(t, "118e086e", func(t *testing.T, r *release) {
		dir := t.TempDir()
		testkit.Must(t, os.CopyFS(dir, os.DirFS(filepath.Join(r.Source(t), riverExample))))
		for _, name := range []string{"go.mod", "go.sum"} { // they have the current library's requirements
			writeFile(t, filepath.Join(dir, name), readFile(t, repoRoot(t), riverExample, name))
		}
		_, err := output(dir, "go", "mod", "edit", "-replace="+modulePath+"="+repoRoot(t))
		testkit.Must(t, err)
		testkit.Must(t, goBuild(dir, "./..."))
	})
}
