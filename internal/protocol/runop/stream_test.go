package runop_test

import (
	"bytes"
	"encoding/json"
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

func TestStreamPages(t *testing.T) {
	long := strings.Repeat("é\"\n", 50_000)
	for name, tc := range map[string]struct {
		pages          []map[string]string
		replace, early bool // early: it writes before it asks for the last page
	}{
		"interleaved parts": {pages: []map[string]string{{"a": "1", `"b`: long}, {"a": long, `"b`: "2"}, {"c": "", `"b`: "3"}}, early: true},
		"short text":        {pages: []map[string]string{{}, {"a": "1"}, {"a": "2"}}},
		"no visible part":   {pages: []map[string]string{{}, {}}},
		"replacements":      {pages: []map[string]string{{"a": long}, {"a": long}}, replace: true},
	} {
		var out bytes.Buffer
		want, early := map[string]string{}, false
		next := func(cursor string) ([]byte, error) {
			i, _ := strconv.Atoi(cursor)
			page := status.Run{ID: "r", Replace: tc.replace, Parts: tc.pages[i]}
			early = out.Len() > 0
			if i+1 < len(tc.pages) {
				page.More = strconv.Itoa(i + 1)
			}
			for part, text := range page.Parts {
				want[part] += text
			}
			return json.Marshal(page)
		}
		first, _ := next("0")
		if whole, err := runop.StreamPages(&out, first, next); whole != nil || err != nil || early != tc.early {
			t.Fatalf("%s: returned %.100s, %v; wrote early: %t", name, whole, err, early)
		}
		var got status.Run
		if err := json.Unmarshal(out.Bytes(), &got); err != nil || got.ID != "r" || got.More != "" || !maps.Equal(got.Parts, want) {
			t.Errorf("%s: %v: %.300s", name, err, &out)
		}
	}
}
