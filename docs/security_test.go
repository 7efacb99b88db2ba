package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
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
	if names < 50 {
		t.Errorf("only %d names were found: is the pattern still right?", names)
	}
}

func definedTests(t *testing.T) map[string]bool {
	t.Helper()
	cmd := exec.Command("git", "ls-files", "--cached", "--others", "--exclude-standard", "*_test.go")
	cmd.Dir = ".."
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("git ls-files: %v", err)
	}
	defined := map[string]bool{}
	for name := range strings.FieldsSeq(string(out)) {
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

// TestSecurityClaimsCiteTests checks that every threat in the security model and every claim in
// the audit reference names a test.
func TestSecurityClaimsCiteTests(t *testing.T) {
	for _, table := range []struct {
		page, from, to string
		rows           int
	}{
		{"explanation/security-model.md", "## Threats and tests", "## Known limitations", 30},
		{"reference/audit.md", "## Tests", "", 10},
	} {
		text, err := os.ReadFile(table.page)
		if err != nil {
			t.Fatal(err)
		}
		_, claims, _ := strings.Cut(string(text), table.from)
		if table.to != "" {
			claims, _, _ = strings.Cut(claims, table.to)
		}
		rows := 0
		for line := range strings.Lines(claims) {
			if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| Threat ") || strings.HasPrefix(line, "| claim ") {
				continue
			}
			rows++
			if !namedTest.MatchString(line) {
				t.Errorf("%s: no test is named in: %s", table.page, line)
			}
		}
		if rows < table.rows {
			t.Errorf("%s: found only %d rows: has the page layout changed?", table.page, rows)
		}
	}
}
