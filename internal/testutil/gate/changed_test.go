package main

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestChangedTestsAreSelected(t *testing.T) {
	const unit = `package a
func TestSame()      { same() }
func TestComment()   { /* old */ }
func TestEdited()    { _ = "old" }
func TestViaHelper() { outer() }
func TestScripts()   { _ = "testdata/scripts" }
func FuzzCorpus()    {}
func same()          {}
func outer()         { _ = table }
var table = "old"
`
	enterRepository(t, files{
		"a/a_test.go":    unit,
		"a/from_test.go": "package a; func TestMoved() {}",
		"test/e_test.go": "//go:build e2e\n\n" + `package e; func TestNamed() { _ = "client/x.mjs" }; func TestPattern() { _ = "*.test.mjs" }; func TestOther() { _, _ = "*", "page/x.mjs" }`,
	})
	testkit.Must(t, os.Rename("a/from_test.go", "a/to_test.go"))
	write(t, files{
		"a/a_test.go":      strings.ReplaceAll(unit, "old", "new"),
		"a/new_test.go":    "package a; func TestAdded() {}\n//test:tier release\n//test:group stress\nfunc TestStressed() {}\n//test:norace\nfunc TestBulk() {}; func TestMain() {}",
		"a/norace_test.go": "//go:build !race\n\npackage a; func TestLarge() {}",
		"a/other_test.go":  "//go:build !" + runtime.GOOS + "\n\npackage a; func TestElsewhere() {}",

		"a/testdata/scripts/größe 1.txtar": "", "a/testdata/fuzz/FuzzCorpus/1": "", "README.md": "",
		"client/test/a.test.ts": "", "client/test/b.test.ts": "",
		"test/node/client/x.mjs": "", "test/node/y.test.mjs": "", "test/node/helper.mjs": "",
	})
	selected, err := selectChanged(t.Context(), "HEAD")
	testkit.Must(t, err)
	var got []string
	for _, s := range selected.suites {
		got = append(got, fmt.Sprintf("%s race=%v %v", s.dir, s.race, slices.Sorted(slices.Values(s.tests))))
	}
	want := []string{
		"client race=false [npm test]",
		"a race=true [FuzzCorpus TestAdded TestEdited TestScripts]",
		"a race=false [TestBulk TestLarge]",
		"test race=false [TestNamed TestPattern]",
		"a race=true [TestViaHelper]",
		"a: TestStressed belongs to make test-stress",
		"a: TestElsewhere needs another platform",
		"test/node/helper.mjs: no Go test names this file",
	}
	if got = append(got, selected.omitted...); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestChangedFailsOnAnyFailedRun(t *testing.T) {
	enterRepository(t, files{"good/old_test.go": `package good; import "testing"; func TestUnchanged(t *testing.T) { t.Fail() }`})
	write(t, files{
		"good/new_test.go": `package good; import "testing"; func TestGood(*testing.T) {}`,
		"broken/b_test.go": `package broken; import "testing"; func TestBroken(*testing.T) { missing() }`,
		"flaky/f_test.go": `package flaky; import ("os"; "testing")
			func TestFlaky(t *testing.T) { if os.Mkdir("1", 0o700) != nil && os.Mkdir("2", 0o700) == nil { t.Error("the reason") } }`,
	})
	out, err := gate(t, "changed", "-runs", "3", "-race-flags", "")
	if err == nil {
		t.Error("no error")
	}
	expectLines(t, out, "flaky failed in run 2", "the reason", "undefined: missing", `^flaky +1 +1 +FAILED TestFlaky$`, `^broken +1 +0 +FAILED`, `^good +1 +3 +passed$`)
}

func TestChangedReportsUnfinishedTests(t *testing.T) {
	enterRepository(t, nil)
	write(t, files{"a/a_test.go": `package a; import ("os"; "testing"; "time")
		func TestQuick(*testing.T) {}
		func TestHangs(*testing.T) { os.Mkdir("started", 0o700); time.Sleep(time.Hour) }`})
	ctx, interrupt := context.WithCancel(t.Context())
	go func() {
		testkit.Poll(exists("a/started"))
		interrupt()
	}()
	var out strings.Builder
	if run(ctx, []string{"changed", "-race-flags", ""}, &out) == nil {
		t.Error("an interrupted run passed")
	}
	expectLines(t, out.String(), "1 unfinished, such as TestHangs", "^1 of 2 tests did not finish")

	if _, err := gate(t, "changed", "-limit", "1ms"); err == nil || !strings.Contains(err.Error(), "no test finished") {
		t.Errorf("without time for any test: %v", err)
	}
}

func TestChangedRequiresKnownCommit(t *testing.T) {
	enterRepository(t, nil)
	out, err := gate(t, "changed")
	testkit.Must(t, err)
	expectLines(t, out, "no test to repeat")
	if _, err := gate(t, "changed", "-since", "nope"); err == nil || !strings.Contains(err.Error(), `"nope"; set SINCE`) {
		t.Errorf("error: %v", err)
	}
}
