//go:build !race

// The race detector adds allocations.

package importfile_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/ops/importfile"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

const crowdedSize = 1 << 20

// fill repeats a text to make a file of about crowdedSize.
func fill(text string) string { return strings.Repeat(text, crowdedSize/len(text)) }

// numbered is fill for rows that each get a number.
func numbered(format string) string {
	var rows []byte
	for i := 0; len(rows) < crowdedSize; i++ {
		rows = fmt.Appendf(rows, format, i)
	}
	return string(rows)
}

func TestCrowdedFileIsNotCollected(t *testing.T) {
	const tooWide, tooMany = "the row has more than 65536 cells", "too many conversations"
	for name, tt := range map[string]struct{ file, err string }{
		"a row of commas":       {"id,owner\nc,a\n\r\n" + fill(","), "line 4: " + tooWide},
		"a header of commas":    {"title\nid,owner" + fill(","), "line 2: " + tooWide},
		"a row of tabs":         {"id\towner\na\"" + fill("\t"), "line 2: " + tooWide},
		"a row over many lines": {"id;owner\n" + fill("\"\n\";"), "line 2: " + tooWide},
		"a row in UTF-16":       {utf16LE("id|owner\n" + fill("|")), "line 2: " + tooWide},
		"wide empty rows":       {"id,owner\n" + fill(strings.Repeat(",", 16383)+"\r\n"), ""},
		"a wide header":         {"id,owner" + strings.Repeat(",", 16382) + "\n" + fill("c,alice\n"), ""},
		"empty rows":            {"id,owner\n" + fill(",\n"), ""},
		"no header":             {fill("a\n"), "unknown file format"},
		"rows without an id":    {"id,owner\n" + fill(",a\n"), tooMany},
		"a long list":           {"id,owner,members\nc,a," + fill("a;"), ""},
		"a long title":          {"id,owner,title\nc,a," + fill("\x01"), ""},
		"commas in quotes":      {"id,owner,notes\nc,a,\"" + fill(",") + "\"", ""},
		"empty lines":           {fill("\n"), ""},
		"short JSON lines":      {fill("{}\n"), tooMany},
		"empty objects":         {testkit.JSONList("{}", crowdedSize), tooMany},
		"a long JSON list":      {`[{"members":` + testkit.JSONList("1", crowdedSize) + "}]", ""},
		"many JSON fields":      {"[" + testkit.JSONFields(crowdedSize) + "]", ""},
		"deep JSON":             {`[{"a":` + fill("["), "line 1: invalid JSON"},
	} {
		var err error
		allocated := testkit.AllocatedBy(func() { err = importfile.Check(strings.NewReader(tt.file), 1000, 10) })
		if (err == nil) != (tt.err == "") || !strings.Contains(fmt.Sprint(err), tt.err) || allocated > 16*crowdedSize {
			t.Errorf("%s: %.200v after allocating %d bytes, want %q", name, err, allocated, tt.err)
		}
	}
}

func liveBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// A table is collected whole before its first record is passed on.
func TestCollectedTableIsSmall(t *testing.T) {
	for name, file := range map[string]string{
		"short members":           "id,owner,members\n" + numbered("%d,a,"+strings.Repeat("a;", 999)+"\n"),
		"short categories":        "id,owner,categories\n" + numbered("%d,a,["+strings.Repeat("1 ", 999)+"]\n"+"%[1]dx,a,"+strings.Repeat("a ", 9999)+"\n"),
		"a member in each row":    "id,member,owner\n" + strings.Repeat("c,a\n", crowdedSize/4-10),
		"errors in a long column": "id,owner,members" + strings.Repeat("_", 2000) + "\n" + numbered("%0200d,a,{\n"),
	} {
		before, during, stop := liveBytes(), 0, errors.New("stop")
		_, err := importfile.Read(strings.NewReader(file), 1<<20, func(importfile.Record) error {
			during = liveBytes()
			return stop
		})
		if !errors.Is(err, stop) || during-before > 5*crowdedSize {
			t.Errorf("%s: %v, with %d bytes in use", name, err, during-before)
		}
	}
}

func TestTableOfErrorsCountsTowardsTheLimit(t *testing.T) {
	for _, file := range []string{"id,owner\nc,a\n" + fill(",a\n"), "id,owner\n" + numbered("%x,,a\n")} {
		if err := importfile.Check(strings.NewReader(file), 1<<20, 1000); !errors.Is(err, importfile.ErrTooMany) {
			t.Errorf("%.20q: got %v", file, err)
		}
	}
}
