package sse_test

import (
	"cmp"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/status"
)

// FuzzEventsQuery checks that an accepted query has only valid, distinct categories, and yields
// the event id that was given.
func FuzzEventsQuery(f *testing.F) {
	for _, seed := range [][2]string{
		{"", ""}, {"lastEventId=7&position=true&min_priority=high&conflate_ms=250", ""}, {"categories=engine,tool", "53"}, {"categories=engine&last_event_id=7", ""}, {"categories=a%2Cb,a", "0"},
		{"categories", ""}, {"categories=;", ""}, {"last_event_id=18446744073709551616", ""}, {"token=x", ""}, {"categories=a&categories=b", "1"},
		{"%", "-1"}, {"last_event_id=%30", "\x00"}, {"&&categories=a&&", "+1"},
		{"", "53-d9fdx0sj3k3z"}, {"last_event_id=007-a", ""}, {"", "1-"}, {"", "-a"}, {"", "1-a\nid: 2"}, {"", "1-A"}, {"", "1-a-b"},
		{"", "53-d9fdx0sj3k3z-3.engine.3.tool.1"}, {"", "1-a-2"}, {"", "9-a-0"}, {"", "9-a-1.engine"}, {"", "9-a-1.e.1.e.2"}, {"", "9-a-1.e.18446744073709551615"},
	} {
		f.Add(seed[0], seed[1])
	}
	f.Fuzz(func(t *testing.T, query, id string) {
		r := &http.Request{URL: &url.URL{RawQuery: query}, Header: http.Header{"Last-Event-Id": {id}}}
		categories, after, resumed, err := sse.ParseEventsQuery(r)
		if err != nil {
			if len(err.Error()) > 400 {
				t.Fatalf("an error of %d bytes: %s", len(err.Error()), err)
			}
			return
		}
		values := r.URL.Query()
		for name, v := range values {
			if !slices.Contains([]string{"categories", "last_event_id", "lastEventId", "snapshot", "position", "min_priority", "conflate_ms"}, name) || len(v) != 1 && name != "categories" {
				t.Fatalf("%q was accepted", query)
			}
		}
		if values.Has("categories") != (len(categories) > 0) {
			t.Fatalf("%q gives %q", query, categories)
		}
		for i, c := range categories {
			if _, err := status.ParseCategory(c); err != nil || slices.Index(categories, c) != i {
				t.Fatalf("%q gives %q", query, categories)
			}
		}
		given := cmp.Or(id, values.Get("lastEventId"), values.Get("last_event_id"))
		seq, rest, hasEpoch := strings.Cut(given, "-")
		epoch, positions, hasPositions := strings.Cut(rest, "-")
		n, err := strconv.ParseUint(seq, 10, 64)
		want := strconv.FormatUint(n, 10)
		if hasEpoch {
			want += "-" + epoch
		}
		if resumed != (given != "") || resumed && err != nil || after != want && !(hasPositions && strings.HasPrefix(after, want+"-")) {
			t.Fatalf("%q and %q give %s, %v", query, id, after, resumed)
		}
		if position, ok := sse.ResumePosition("c1", given); resumed && (!ok || position.After > n || len(position.Seen) > strings.Count(positions, ".")) {
			t.Fatalf("%q and %q begin at %+v", query, id, position)
		}
		if resumed && after != given {
			again, ok := sse.ResumePosition("c1", after)
			if position, _ := sse.ResumePosition("c1", given); !ok || !reflect.DeepEqual(again, position) {
				t.Fatalf("%q becomes %s, which is a different position", given, after)
			}
		}
		if strings.Trim(epoch, "0123456789abcdefghijklmnopqrstuvwxyz") != "" || len(epoch) > 32 || hasEpoch && epoch == "" {
			t.Fatalf("%q and %q give the epoch %q", query, id, epoch)
		}
	})
}
