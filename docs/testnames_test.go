//go:build integration

package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

var (
	namedTest   = regexp.MustCompile("`((?:Test|Fuzz)[A-Z]\\w*)`")
	definedTest = regexp.MustCompile(`(?m)^func ((?:Test|Fuzz)[A-Z]\w*)\(`)
)

// TestReferencedTestsExist checks every backquoted text that looks like a test name.
func TestReferencedTestsExist(t *testing.T) {
	defined := definedTests(t)
	names := 0
	for _, page := range pages(t) {
		for number, line := range proseLines(t, page) {
			for _, m := range namedTest.FindAllStringSubmatch(line, -1) {
				names++
				if !defined[m[1]] {
					t.Errorf("%s:%d: there is no test %s", page, number+1, m[1])
				}
			}
		}
	}
	if names < 15 {
		t.Errorf("only %d names were found: is the pattern still right?", names)
	}
}

func definedTests(t *testing.T) map[string]bool {
	t.Helper()
	defined := map[string]bool{}
	for _, name := range repositoryFiles(t, "*_test.go") {
		text, err := os.ReadFile(filepath.Join("..", name))
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range definedTest.FindAllStringSubmatch(string(text), -1) {
			defined[m[1]] = true
		}
	}
	return defined
}
