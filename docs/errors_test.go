package docs_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/status"
)

// sharedCells matches the values that the sentence before a table gives for all its rows.
var sharedCells = regexp.MustCompile(`\((?:HTTP (\d+), )?retry: ([a-z ]+)\)`)

// errorRows returns one row for each code in the tables of errors.md, keyed by column heading.
func errorRows(t *testing.T) []map[string]string {
	t.Helper()
	var rows []map[string]string
	var columns []string
	shared := map[string]string{}
	for _, line := range proseLines(t, "reference/errors.md") {
		cells := strings.Split(strings.Trim(line, "| "), " | ")
		switch {
		case strings.HasPrefix(line, "| Code |"):
			columns = cells
		case strings.HasPrefix(line, "| `"):
			if len(cells) != len(columns) {
				t.Fatalf("errors.md: want the columns %q in %s", columns, line)
			}
			for name := range strings.SplitSeq(cells[0], ", ") {
				row := maps.Clone(shared)
				for i, column := range columns {
					row[column] = cells[i]
				}
				row["Code"] = strings.Trim(name, "`")
				rows = append(rows, row)
			}
		case line != "" && line[0] != '|':
			clear(shared)
			if m := sharedCells.FindStringSubmatch(line); m != nil {
				shared["HTTP"], shared["Retry"] = m[1], m[2]
			}
		}
	}
	return rows
}

func TestErrorReferenceListsEveryCode(t *testing.T) {
	documented := map[clienterr.Code]bool{}
	for _, row := range errorRows(t) {
		code, retry := clienterr.Code(row["Code"]), clienterr.Retry(row["Retry"])
		documented[code] = true
		if retry == "" || retry != code.Retry() {
			t.Errorf("errors.md says retry %q for %s, the server says %q", retry, code, code.Retry())
		}
	}
	for _, c := range clienterr.Codes() {
		if !documented[c.Code] {
			t.Errorf("errors.md has no row for %s", c.Code)
		}
	}
}

func TestErrorReferenceListsEveryWireError(t *testing.T) {
	var got, want []string
	for _, row := range errorRows(t) {
		if number, ok := row["`err_code`"]; ok {
			got = append(got, fmt.Sprintln(number, row["Code"], row["HTTP"], row["Remedy"]))
		}
	}
	slices.Sort(got)
	for _, e := range status.Errors() {
		want = append(want, fmt.Sprintln(e.Error.ErrCode, e.Name, e.Error.Code, e.Do))
	}
	if !slices.Equal(got, want) {
		t.Errorf("errors.md has\n%s\nstatus.Errors() has\n%s", got, want)
	}
}
