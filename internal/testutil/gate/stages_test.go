package main

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestStagesContinueAfterFailure(t *testing.T) {
	enterRepository(t, files{
		"Makefile":         "unit:\n\tgo test -vet=off ./...; s=$$?; touch ended; exit $$s\nlater:\n\ttest -f ended\n\t@echo chatter\n",
		"a/a_test.go":      `package a; import "testing"; func TestA(t *testing.T) { t.Run("sub", func(t *testing.T) { t.Error("the reason") }) }`,
		"broken/b_test.go": `package b; var _ = missing`,
	})
	out, err := gate(t, "stages", "-jobs", "2", "unit", "then", "later")
	if err == nil || strings.Contains(out, "chatter") {
		t.Errorf("error %v, output:\n%s", err, out)
	}
	expectLines(t, out, `^unit: a_test.go:1: the reason$`, `^unit +FAILED .* example.com/m/a: TestA/sub$`, `^ +example.com/m/broken \[build failed\]$`, `^later +passed +\d+:\d\d`, `^total +FAILED`)
	log, err := os.ReadFile("bin/logs/later.log")
	testkit.Must(t, err)
	expectLines(t, string(log), "chatter")

	out, err = gate(t, "stages", "later")
	testkit.Must(t, err)
	expectLines(t, out, `^total +passed`)
}

func TestInterruptStopsStagesAndFails(t *testing.T) {
	enterRepository(t, files{"Makefile": "hang:\n\t(trap 'touch ended; exit' TERM; touch started; while :; do sleep 0.1; done) & wait\nlater:\n"})
	ctx, interrupt := context.WithCancel(t.Context())
	go func() {
		testkit.Poll(exists("started"))
		interrupt()
	}()
	var out strings.Builder
	if run(ctx, []string{"stages", "hang", "later"}, &out) == nil {
		t.Error("an interrupted run passed")
	}
	expectLines(t, out.String(), `^hang +interrupted`, `^later +not run`)
	testkit.Eventually(t, "the stage's child process ends", exists("ended"))
}

func TestFailedTestsAreFoundInOutput(t *testing.T) {
	const end = "FAIL\t" + modulePrefix + "app\t1.2s\n"
	for output, want := range map[string][]string{
		"ok  \tapp\t1s\n": nil,
		"PASS\ngoleak: Errors on successful test run\n" + end:                           {"app"},
		"panic: test timed out after 10m0s\n\trunning tests:\n\t\tTestA (9m5s)\n" + end: {"app: TestA (timed out)"},
		"--- FAIL: TestA (0s)\n--- FAIL: TestAB (0s)\n" + end:                           {"app: TestA", "app: TestAB"},
		"✖ resumes (1.5ms)\n✖ failing tests:\n✖ resumes (1.5ms)\n":                      {"resumes"},
		"FAILED tests/a.py::test_b - assert 0\n":                                        {"tests/a.py::test_b"},
		"ok 1 - joins\n    not ok 2 - resumes\n":                                        {"resumes"},
	} {
		if got := failedTests(output); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}

func TestReasonOfFirstFailureIsFound(t *testing.T) {
	for output, want := range map[string]string{
		"ok  \tapp\t1s\n": "",
		"log\n--- FAIL: TestA (0s)\n    --- FAIL: TestA/b (0s)\n        a_test.go:3: got 1\n--- FAIL: TestB (0s)\n later\n": "a_test.go:3: got 1",
		"  ✖ resumes (1.5ms)\n    Error: lost\n        at f\n":                                                              "Error: lost",
		">       assert held\nE       AssertionError: never\n":                                                              "AssertionError: never",
	} {
		if got := firstReason(output); got != want {
			t.Errorf("%q: got %q, want %q", output, got, want)
		}
	}
}

func TestExcerptKeepsFailureAfterLongLog(t *testing.T) {
	log := strings.Repeat("server log\n", 5000)
	got := excerpt("--- FAIL: TestA\nfirst reason\n" + log + "--- FAIL: TestB\nsecond reason\n" + log + "the end\n")
	expectLines(t, got, "first reason", "second reason", "the end", "lines omitted")
	if n := strings.Count(got, "\n"); n != 3*excerptLines+2 {
		t.Errorf("the excerpt has %d lines", n)
	}
}
