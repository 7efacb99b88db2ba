package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/testutil/tiers"
)

// promisesFile describes its own format.
const promisesFile = "testdata/promises.txt"

type promise struct {
	line            int
	page, quotation string
	tests           []string // empty if the text promises nothing
}

func readPromises(t *testing.T) (all []promise) {
	t.Helper()
	text, err := os.ReadFile(promisesFile)
	testkit.Must(t, err)
	page := ""
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		switch quotation, tests, ok := strings.Cut(line, " => "); {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			page = strings.Trim(line, "[]")
		case !ok || page == "":
			t.Errorf("%s:%d: want QUOTATION => TESTS, below a [page]", promisesFile, i+1)
		case strings.HasPrefix(tests, "none: "):
			all = append(all, promise{i + 1, page, quotation, nil})
		default:
			all = append(all, promise{i + 1, page, quotation, strings.Fields(tests)})
		}
	}
	return all
}

var linkOrBold = regexp.MustCompile(`\[([^\]]*)\]\([^)]*\)|\*\*`)

// statements returns a page's paragraphs, list items and table rows by line number, without link
// targets and bold marks.
func statements(t *testing.T, page string) map[int]string {
	t.Helper()
	found := map[int]string{}
	for i, line := range proseLines(t, page) {
		switch {
		case strings.TrimSpace(line) == "" || line[0] == '#' || strings.HasPrefix(line, "<!--"):
		case strings.HasPrefix(line, "|-"):
			delete(found, i) // the previous line has the column headings
		default:
			found[i+1] = linkOrBold.ReplaceAllString(line, "$1")
		}
	}
	return found
}

// A quotation must be unique, or it would also cover a new statement with the same words.
func TestPromisesQuoteTheirPage(t *testing.T) {
	for _, p := range readPromises(t) {
		n := 0
		for _, text := range statements(t, p.page) {
			n += strings.Count(text, p.quotation)
		}
		if n != 1 {
			t.Errorf("%s:%d: %s has %q %d times, want once", promisesFile, p.line, p.page, p.quotation, n)
		}
	}
}

func TestEveryStatementHasPromiseEntry(t *testing.T) {
	promises := readPromises(t)
	for _, page := range []string{"explanation/delivery-guarantees.md", "explanation/security-model.md"} {
		for line, text := range statements(t, page) {
			if !slices.ContainsFunc(promises, func(p promise) bool { return p.page == page && strings.Contains(text, p.quotation) }) {
				t.Errorf("%s:%d: name a test in %s for: %s", page, line, promisesFile, text)
			}
		}
	}
}

func TestPromisesAreTestedInCI(t *testing.T) {
	all, err := tiers.Load("..")
	testkit.Must(t, err)
	byName := map[string][]tiers.Func{}
	for _, f := range all {
		byName[f.Name] = append(byName[f.Name], f)
	}
	clientTests, err := filepath.Glob("../client/test/*.test.ts") // `make test` runs them all
	testkit.Must(t, err)
	for _, p := range readPromises(t) {
		for _, name := range p.tests {
			if len(byName[name]) == 0 && !slices.Contains(clientTests, filepath.Join("..", name)) {
				t.Errorf("%s:%d: there is no test %s", promisesFile, p.line, name)
			}
			for _, f := range byName[name] {
				if f.Tier == tiers.Release {
					t.Errorf("%s:%d: %s in %s has the tier release, which CI does not run", promisesFile, p.line, name, f.File)
				}
			}
		}
	}
}
