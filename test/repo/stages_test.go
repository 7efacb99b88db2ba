//go:build integration

package repo_test

import (
	"go/build"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// A test with a misspelt build tag would never run.
func TestEveryTestIsRunBySomeStage(t *testing.T) {
	t.Parallel()
	commands := goTestCommands(t, "test", "check", "test-release")
	for _, test := range allTests(t) {
		if !slices.ContainsFunc(commands, test.isRunBy) {
			t.Errorf("no make target runs %s in %s: use a build tag of docs/contributing/tests.md", test.name, test.file)
		}
	}
}

// The file of promises describes its own format.
func TestPromisesAreTestedInCI(t *testing.T) {
	t.Parallel()
	const promises = "docs/testdata/promises.txt"
	commands := goTestCommands(t, "test", "check")
	isInCI := map[string]bool{}
	for _, file := range listFiles(t, ":(glob)client/test/*.test.ts") { // test-client runs them all
		isInCI[file] = true
	}
	for _, test := range allTests(t) {
		namesakesRun, hasNamesake := isInCI[test.name]
		if namesakesRun || !hasNamesake {
			isInCI[test.name] = slices.ContainsFunc(commands, test.isRunBy)
		}
	}
	text, err := os.ReadFile(promises)
	testkit.Must(t, err)
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == '[' {
			continue
		}
		_, names, ok := strings.Cut(line, " => ")
		if !ok {
			t.Errorf("%s:%d: want PROMISE => TESTS", promises, i+1)
		}
		for name := range strings.FieldsSeq(names) {
			if !isInCI[name] {
				t.Errorf("%s:%d: %s does not exist, or CI does not run it", promises, i+1, name)
			}
		}
	}
}

func TestCheckDoesNotRepeatRaceTestsWithoutDetector(t *testing.T) {
	t.Parallel()
	byRace := map[bool][]goTestCommand{}
	for _, c := range goTestCommands(t, "check") {
		isRace := slices.Contains(c.tags, "race")
		byRace[isRace] = append(byRace[isRace], c)
	}
	if len(byRace[true]) == 0 {
		t.Fatal("make check does not use the race detector")
	}
	for _, test := range allTests(t) {
		if slices.ContainsFunc(byRace[true], test.isRunBy) && slices.ContainsFunc(byRace[false], test.isRunBy) {
			t.Errorf("make check runs %s in %s with and without the race detector", test.name, test.file)
		}
	}
}

// GitHub runs each part on a machine of its own.
func TestWorkflowRunsEveryStageOfCheck(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(".github/workflows/ci.yml")
	testkit.Must(t, err)
	var workflow struct {
		Jobs map[string]struct {
			Strategy struct{ Matrix struct{ Part []string } }
		}
	}
	testkit.Must(t, yaml.Unmarshal(text, &workflow))
	var inParts []string
	for _, part := range workflow.Jobs["test"].Strategy.Matrix.Part {
		inParts = append(inParts, stagesIn(dryRun(t, "check", "PART="+part))...)
	}
	all := stagesIn(dryRun(t, "check"))
	if len(all) == 0 {
		t.Fatal("make check has no stages")
	}
	for _, stage := range all {
		if !slices.Contains(inParts, stage) {
			t.Errorf("no part of the workflow runs %s", stage)
		}
	}
}

type goTest struct{ file, name string }

var testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)\w*)\(\w+ \*testing\.[TF]\)`)

func allTests(t *testing.T) (all []goTest) {
	for _, file := range listFiles(t, "*_test.go", ":!*/testdata/*") {
		source, err := os.ReadFile(file)
		if os.IsNotExist(err) { // deleted, but not committed yet
			continue
		}
		testkit.Must(t, err)
		for _, m := range testFunction.FindAllSubmatch(source, -1) {
			all = append(all, goTest{file, string(m[1])})
		}
	}
	if len(all) == 0 {
		t.Fatal("no test was found")
	}
	return all
}

func listFiles(t *testing.T, pathspecs ...string) []string {
	out, err := exec.Command("git", append([]string{"ls-files", "--cached", "--others", "--exclude-standard"}, pathspecs...)...).Output()
	testkit.Must(t, err)
	return strings.Fields(string(out))
}

func (test goTest) isRunBy(c goTestCommand) bool {
	dir := path.Dir(test.file)
	hasPackage := slices.Contains(c.words, "./...") || slices.Contains(c.words, "./"+dir)
	if !hasPackage || !c.run.MatchString(test.name) {
		return false
	}
	linux := build.Default
	linux.GOOS = "linux"
	linux.BuildTags = c.tags
	isBuilt, err := linux.MatchFile(dir, path.Base(test.file))
	return isBuilt && err == nil
}

// goTestCommand is a `go test` line of the Makefile.
type goTestCommand struct {
	words []string
	tags  []string
	run   *regexp.Regexp
}

// dryRun returns the commands that make would run, each on one line.
func dryRun(t *testing.T, args ...string) string {
	cmd := exec.Command("make", append([]string{"--dry-run"}, args...)...)
	cmd.Env = append(cmd.Environ(), "MAKEFLAGS=")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.ReplaceAll(string(out), "\\\n", " ")
}

var stagesLine = regexp.MustCompile(`(?m)^go run \S+/stages(?: -jobs \d+)? (.*)`)

// stagesIn returns the stages that the commands start.
func stagesIn(commands string) (stages []string) {
	for _, m := range stagesLine.FindAllStringSubmatch(commands, -1) {
		stages = append(stages, strings.Fields(m[1])...)
	}
	return slices.DeleteFunc(stages, func(word string) bool { return word == "then" || word == "meanwhile" })
}

// goTestCommands returns the commands of the targets and of their stages.
func goTestCommands(t *testing.T, targets ...string) (commands []goTestCommand) {
	out := dryRun(t, targets...)
	if stages := stagesIn(out); len(stages) > 0 {
		commands = goTestCommands(t, stages...)
	}
	for line := range strings.Lines(out) {
		if _, arguments, ok := strings.Cut(line, "go test -"); ok {
			commands = append(commands, parseGoTest(strings.Fields("-"+arguments)))
		}
	}
	return commands
}

func parseGoTest(words []string) goTestCommand {
	c := goTestCommand{words: words, run: regexp.MustCompile("")}
	for i, word := range words {
		switch word {
		case "-race":
			c.tags = append(c.tags, "race")
		case "-tags":
			c.tags = append(c.tags, strings.Split(words[i+1], ",")...)
		case "-run":
			c.run = regexp.MustCompile(strings.Trim(words[i+1], "'"))
		}
	}
	return c
}
