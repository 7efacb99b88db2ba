package docs_test

import (
	"os"
	"regexp"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
)

// codeRow matches the first two cells of a row of errors.md: the code and whether to retry.
var codeRow = regexp.MustCompile("(?m)^\\| `(\\w+)` \\| ([a-z ]+) \\|")

func TestErrorReferenceListsEveryCode(t *testing.T) {
	page, err := os.ReadFile("reference/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := map[clienterr.Code]bool{}
	for _, row := range codeRow.FindAllStringSubmatch(string(page), -1) {
		code, retry := clienterr.Code(row[1]), clienterr.Retry(row[2])
		documented[code] = true
		if retry != code.Retry() {
			t.Errorf("errors.md says retry %q for %s, the server says %q", retry, code, code.Retry())
		}
	}
	for _, c := range clienterr.Codes() {
		if !documented[c.Code] {
			t.Errorf("errors.md has no row for %s", c.Code)
		}
	}
}
