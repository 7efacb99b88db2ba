package main

import (
	"slices"
	"strings"
	"testing"
)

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
