package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

const modulePrefix = "github.com/statuswire/statuswire/"

// Lines of `go test`, of `node --test` with the spec or TAP reporter, and of pytest.
var (
	goTestFailed    = regexp.MustCompile(`^\s*--- FAIL: (\S+)`)
	goTestTimedOut  = regexp.MustCompile(`^\t\t((?:Test|Fuzz)\S*) \([0-9hms.]+\)$`)
	goPackageFailed = regexp.MustCompile(`^FAIL\t(\S+)( \[.*\])?`)
	nodeTestFailed  = regexp.MustCompile(`^\s*(?:✖ (.+) \([0-9.]+ms\)|not ok \d+ - (.+))$`)
	pytestFailed    = regexp.MustCompile(`^(?:FAILED|ERROR) (\S+::\S+)`)
	pytestError     = regexp.MustCompile(`^E {3,}(.+)`)
	nonFailureLine  = regexp.MustCompile(`^(ok  \t|\?   \t|=== |\s*(--- PASS|✔ ))`)
)

// failedTests lists the failures in the output of test runners. Go tests are prefixed with
// their package. A package that failed outside any test is listed alone.
func failedTests(output string) []string {
	var all, pending []string // pending tests have no known package yet
	add := func(name string) {
		pending = append(slices.DeleteFunc(pending, func(other string) bool {
			return other == name || strings.HasPrefix(name, other+"/") // a subtest replaces its parent
		}), name)
	}
	for line := range strings.SplitSeq(output, "\n") {
		if m := goTestFailed.FindStringSubmatch(line); m != nil {
			add(m[1])
		} else if m := goTestTimedOut.FindStringSubmatch(line); m != nil {
			add(m[1] + " (timed out)")
		} else if m := nodeTestFailed.FindStringSubmatch(line); m != nil {
			add(m[1] + m[2])
		} else if m := pytestFailed.FindStringSubmatch(line); m != nil {
			add(m[1])
		} else if m := goPackageFailed.FindStringSubmatch(line); m != nil {
			pkg := strings.TrimPrefix(m[1], modulePrefix)
			if len(pending) == 0 {
				all = append(all, pkg+m[2])
			}
			for _, name := range pending {
				all = append(all, pkg+": "+name)
			}
			pending = nil
		}
	}
	return append(all, pending...)
}

// firstReason returns the line that explains the first failed test, or "".
func firstReason(output string) string {
	afterFailure := false
	for line := range strings.SplitSeq(output, "\n") {
		switch m := pytestError.FindStringSubmatch(line); {
		case m != nil:
			return m[1]
		case goTestFailed.MatchString(line), nodeTestFailed.MatchString(line):
			afterFailure = true
		case afterFailure:
			return strings.TrimSpace(line)
		}
	}
	return ""
}

// excerptLines is the number of lines that an excerpt keeps at the start of the output, after
// each failure, and at the end.
const excerptLines = 100

// excerpt shortens output so that one test's long log does not hide the other failures.
func excerpt(output string) string {
	lines := slices.DeleteFunc(strings.Split(strings.TrimRight(output, "\n"), "\n"), nonFailureLine.MatchString)
	var text strings.Builder
	showUntil := excerptLines
	omitted := 0
	for i, line := range lines {
		if beginsFailure(line) {
			showUntil = i + excerptLines
		}
		if i >= showUntil && i < len(lines)-excerptLines {
			omitted++
			continue
		}
		if omitted > 0 {
			fmt.Fprintf(&text, "… %d lines omitted\n", omitted)
			omitted = 0
		}
		text.WriteString(line + "\n")
	}
	return text.String()
}

func beginsFailure(line string) bool {
	testFailed := goTestFailed.MatchString(line) || goPackageFailed.MatchString(line) || nodeTestFailed.MatchString(line)
	return testFailed || strings.HasPrefix(line, "panic: ") || line == "WARNING: DATA RACE"
}
