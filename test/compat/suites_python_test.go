//go:build compat && linux

package compat

import (
	"encoding/xml"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/docstest"
)

// runPythonTests runs test files of the Python package.
func runPythonTests(t *testing.T, r *release, files []string) []result {
	report := filepath.Join(t.TempDir(), "report.xml")
	command := []string{docstest.Python(), "-m", "pytest", "-q", "--junitxml", report, "--basetemp", t.TempDir()}
	for _, file := range files {
		command = append(command, strings.TrimPrefix(file, "python/"))
	}
	out, _ := runTestProgram(t, r.stage(t), "python", command...)
	var reported struct {
		Tests []struct {
			Module   string   `xml:"classname,attr"`
			Name     string   `xml:"name,attr"`
			Failures []string `xml:"failure"`
			Errors   []string `xml:"error"`
			Skipped  *string  `xml:"skipped"`
		} `xml:"testsuite>testcase"`
	}
	if err := xml.Unmarshal([]byte(readFile(t, report)), &reported); err != nil {
		t.Fatalf("the report is incomplete: %v\n%s", err, out)
	}
	var results []result
	for _, test := range reported.Tests {
		problems := append(test.Failures, test.Errors...)
		if test.Skipped == nil {
			file := "python/" + strings.ReplaceAll(test.Module, ".", "/") + ".py"
			results = append(results, result{file, test.Name, len(problems) > 0, strings.Join(problems, "\n")})
		}
	}
	return results
}
