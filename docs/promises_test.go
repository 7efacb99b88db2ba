package docs_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// promisesFile describes its own format.
const promisesFile = "testdata/promises.txt"

type promise struct {
	line            int
	page, quotation string
}

func readPromises(t *testing.T) (all []promise) {
	t.Helper()
	text, err := os.ReadFile(promisesFile)
	testkit.Must(t, err)
	page := ""
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		switch quotation, _, ok := strings.Cut(line, " => "); {
		case line == "" || line[0] == '#':
		case line[0] == '[':
			page = strings.Trim(line, "[]")
		case !ok || page == "":
			t.Errorf("%s:%d: want QUOTATION => TESTS, below a [page]", promisesFile, i+1)
		default:
			all = append(all, promise{i + 1, page, quotation})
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
