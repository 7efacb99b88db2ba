//go:build compat && linux

package compat

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// goTests is one program with the selected Go tests of all releases, because linking costs more than
// most of them. Its argument, RELEASE/DIRECTORY, selects a package.
type goTests struct {
	suites []suite
	dir    string // outlives the test that builds the program

	once  sync.Once
	path  string
	tests map[string][]string // the Test functions, by RELEASE/FILE
}

// run runs the Test functions of the files.
func (g *goTests) run(t *testing.T, r *release, files []string) []result {
	g.once.Do(func() { g.build(t) })
	if g.path == "" {
		t.Fatal("the released Go tests were not built")
	}
	root := r.stage(t)
	var results []result
	for dir, files := range byDirectory(files) {
		fileOf := map[string]string{}
		for _, file := range files {
			for _, name := range g.tests[r.Name+"/"+file] {
				fileOf[name] = file
			}
		}
		out, _ := runTestProgram(t, root, dir, g.path, "-test.v=test2json", "-test.parallel=2",
			"-test.run=^("+strings.Join(slices.Sorted(maps.Keys(fileOf)), "|")+")$", r.Name+"/"+dir)
		for _, test := range parseGoResults(t, out) {
			function, _, _ := strings.Cut(test.name, "/")
			test.file = fileOf[function]
			results = append(results, test)
		}
	}
	return results
}

func byDirectory(files []string) map[string][]string {
	dirs := map[string][]string{}
	for _, file := range files {
		dirs[path.Dir(file)] = append(dirs[path.Dir(file)], file)
	}
	return dirs
}

// parseGoResults omits a test that failed with one of its subtests.
func parseGoResults(t *testing.T, out string) (results []result) {
	// test2json must not start the tests itself, because they would inherit that it ignores SIGINT.
	convert := exec.Command("go", "tool", "test2json")
	convert.Stdin = strings.NewReader(out)
	events, err := convert.Output()
	testkit.Must(t, err)
	outputs, finished := map[string]string{}, false
	for line := range bytes.Lines(events) {
		var event struct{ Action, Test, Output string }
		testkit.Must(t, json.Unmarshal(line, &event))
		outputs[event.Test] += event.Output
		finished = finished || event.Test == "" && (event.Output == "PASS\n" || event.Output == "FAIL\n")
		hasFailedSubtest := func(sub result) bool { return sub.failed && strings.HasPrefix(sub.name, event.Test+"/") }
		if event.Test != "" && (event.Action == "pass" || event.Action == "fail" && !slices.ContainsFunc(results, hasFailedSubtest)) {
			results = append(results, result{name: event.Test, failed: event.Action == "fail", output: outputs[event.Test]})
		}
	}
	if !finished {
		t.Fatalf("the tests did not finish:\n%s", endOf(out))
	}
	return results
}

const goTestsMain = `package main

import ("flag"; "regexp"; "testing")

var packages = map[string][]testing.InternalTest{}

func main() {
	testing.Init()
	flag.Parse()
	testing.Main(regexp.MatchString, packages[flag.Arg(0)], nil, nil)
}
`

func (g *goTests) build(t *testing.T) {
	module := outsideModule(t, repoRoot(t))
	writeFile(t, filepath.Join(module, "main.go"), goTestsMain)
	g.tests = map[string][]string{}
	for _, r := range releasesInScope(firstWithWorkerTests) {
		goFiles := slices.DeleteFunc(r.testFiles(t, g.suites), func(file string) bool { return path.Ext(file) != ".go" })
		for dir, files := range byDirectory(goFiles) {
			pkg, list := r.Name+"/"+dir, ""
			for file, names := range r.extractTests(t, module, dir, files) {
				g.tests[r.Name+"/"+file] = names
				for _, name := range names {
					list += fmt.Sprintf("{%q, released.%[1]s},", name)
				}
			}
			writeFile(t, filepath.Join(module, r.Name+"-"+path.Base(dir)+".go"), fmt.Sprintf(
				`package main; import ("testing"; released "%s/%s"); func init() { packages[%[2]q] = []testing.InternalTest{%s} }`, outsidePath, pkg, list))
		}
	}
	program := filepath.Join(g.dir, "tests")
	testkit.Must(t, goBuild(module, withoutOptimization, "-o", program, "."))
	g.path = program
}
