package main

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/testutil/tiers"
)

// Each test of this repository has a stage, the target of its tier has that stage, and the
// stage's recipe asks gate for its tests.
func TestEveryTestIsRunBySomeStage(t *testing.T) {
	t.Chdir("../../..")
	t.Setenv("MAKEFLAGS", "")
	plan, err := loadPlan()
	testkit.Must(t, err)
	recipe := func(target string) string {
		out, err := exec.Command("make", "--dry-run", target).CombinedOutput()
		if err != nil {
			t.Fatalf("make --dry-run %s: %v\n%s", target, err, out)
		}
		return strings.ReplaceAll(string(out), "\\\n", " ")
	}
	recipes := map[tiers.Tier]string{tiers.Test: recipe("test"), tiers.Check: recipe("check"), tiers.Release: recipe("test-release")}
	for _, s := range slices.Concat(homeStages, repeatStages) {
		expectLines(t, recipes[s.tier], `gate stages.*\s`+s.target+`( |$)`)
		expectLines(t, recipe(s.target), `gate test -stage `+s.target+` `)
		if !slices.ContainsFunc(plan, func(test plannedTest) bool { return slices.Contains(test.stages, s.target) }) {
			t.Errorf("stage %s has no tests", s.target)
		}
	}
}

func TestListGivesTierAndStages(t *testing.T) {
	enterRepository(t, files{
		"a/a_test.go":         "//test:race\npackage a\nfunc TestUnit() {}\n//test:tier check\n//test:norace\nfunc TestBulk() {}",
		"a/a_windows_test.go": "package a\nfunc TestWindows() {}",
		"a/b_test.go":         "//go:build e2e\n\n//test:tier check\npackage a\n//test:browser\nfunc TestTabs() {}\nfunc TestCluster() {}",
		"a/e_test.go":         "//go:build e2e\n\npackage a\n//test:browser\nfunc TestPage() {}\n//test:tier release\n//test:group stress\nfunc TestLoad() {}",
	})
	out, err := gate(t, "list")
	testkit.Must(t, err)
	expectLines(t, out, "^a\tTestUnit\ttest\ttest-unit,test-unit-race$", "^a\tTestBulk\tcheck\tcheck-unit$", "^a\tTestWindows\t",
		"^a\tTestTabs\tcheck\tcheck-browser,test-browser$", "^a\tTestCluster\tcheck\tcheck-e2e$",
		"^a\tTestPage\ttest\ttest-e2e,test-browser$", "^a\tTestLoad\trelease\ttest-stress$")
}

func TestTestWithoutStageIsError(t *testing.T) {
	enterRepository(t, nil)
	for _, header := range []string{"//go:build nightly", "//go:build compat", "//test:group stress", "//test:tier release\n//test:group stres"} {
		write(t, files{"a_test.go": header + "\n\npackage a\nfunc TestLost() {}"})
		if _, err := gate(t, "test", "-stage", "test-unit", "go", "test"); err == nil || !strings.Contains(err.Error(), "no stage runs TestLost") {
			t.Errorf("%q: %v", header, err)
		}
	}
}

func TestStageRunsExactlyItsTests(t *testing.T) {
	const header, check = "package p\nimport \"testing\"\n", "\n//test:tier check\n"
	enterRepository(t, files{
		"a/a_test.go": header + `func TestSame(*testing.T) { println("ran a") }; func TestB(*testing.T) {}; func TestC(*testing.T) {}; func TestD(*testing.T) {}` +
			check + `func FuzzSeeds(f *testing.F) { println("ran fuzz"); f.Fail() }` +
			check + "func Example() {\nprintln(\"ran example\")\n// Output:\n}",
		"b/b_test.go":   header + `func TestSameStart(*testing.T) { println("ran start") }` + check + `func TestSame(*testing.T) { println("ran b") }`,
		"c/a/a_test.go": header + `func TestOther(*testing.T) { println("ran other") }`,
	})
	for stage, want := range map[string][]string{
		"test-unit":  {"ran a", "ran start", "ran other"},
		"check-unit": {"ran fuzz", "ran example", "ran b"},
	} {
		out, err := gate(t, "test", "-stage", stage, "-keep", "bin", "go", "test", "-vet=off", "-v")
		if got := regexp.MustCompile(`ran \w+`).FindAllString(out, -1); !slices.Equal(got, want) || (err != nil) != (stage == "check-unit") {
			t.Errorf("%s: got %q, want %q; error %v, output:\n%s", stage, got, want, err, out)
		}
	}
}
