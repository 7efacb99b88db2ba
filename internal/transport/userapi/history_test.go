package userapi

import (
	"bytes"
	"encoding/json"
	"math/big"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// FuzzHistoryQuery checks that the request to the edge has exactly the query's values.
func FuzzHistoryQuery(f *testing.F) {
	for _, seed := range []string{
		"", "categories=engine,tool&after=120&since=2026-01-19T12:00:00Z&limit=1000&min_priority=normal",
		"limit=-1", "limit=1e3", "after=18446744073709551616", `since="}`, "min_priority=%22%2C%22after%22%3A1", "limit=&after=", "seen=1", "limit=0", "after=0", "before=0", "before=7&last=2", "epoch=d9fdx0sj3k3z&after=7", "epoch=%22",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, query string) {
		r := &http.Request{URL: &url.URL{RawQuery: query}}
		q, err := parseHistoryQuery(query)
		if err != nil {
			if len(err.Error()) > 400 {
				t.Fatalf("an error of %d bytes: %s", len(err.Error()), err)
			}
			return
		}
		request, err := json.Marshal(q)
		testkit.Must(t, err)
		var got map[string]any
		d := json.NewDecoder(bytes.NewReader(request))
		d.UseNumber()
		if err := d.Decode(&got); err != nil {
			t.Fatalf("%q asks %q: %v", query, request, err)
		}
		values := r.URL.Query()
		for name := range got {
			if !values.Has(name) {
				t.Fatalf("%q asks %q", query, request)
			}
		}
		for name := range values {
			given := values.Get(name)
			switch v := got[name].(type) {
			case string:
				if utf8.ValidString(given) && v != given {
					t.Fatalf("%q asks %q", query, request)
				}
			case json.Number:
				if n, ok := new(big.Int).SetString(given, 10); !ok || n.String() != v.String() {
					t.Fatalf("%q asks %q", query, request)
				}
			case []any:
			default:
				if name != "after" || strings.Trim(given, "0") != "" {
					t.Fatalf("%q asks %q, without %s", query, request, name)
				}
			}
		}
	})
}
