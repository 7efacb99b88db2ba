package status_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/status"
)

func TestTraceHeadersAreShortenedOrDropped(t *testing.T) {
	parent, long := []string{"00-a-b-01"}, strings.Repeat("x", 5000)
	entry, full := "k="+long[:98], []string{long[:status.MaxHeaderBytes-5]}
	for name, c := range map[string]struct{ in, want header }{
		"long entry":     {header{"traceparent": parent, "tracestate": {"a=1,b=" + long, "c=3"}}, header{"traceparent": parent, "tracestate": {"a=1,c=3"}}},
		"many entries":   {header{"Traceparent": parent, "Tracestate": slices.Repeat([]string{entry}, 50)}, header{"Traceparent": parent, "Tracestate": {strings.Repeat(entry+",", 4) + entry}}},
		"not UTF-8":      {header{"traceparent": parent, "tracestate": {"a=\xff"}}, header{"traceparent": parent}},
		"long parent":    {header{"traceparent": {long}, "tracestate": {"a=1"}, "X": {"1"}}, header{"X": {"1"}}},
		"long baggage":   {header{"traceparent": parent, "tracestate": {"a=1"}, "baggage": {long}}, header{"traceparent": parent, "tracestate": {"a=1"}}},
		"no bytes left":  {header{"traceparent": parent, "X": full}, header{"X": full}},
		"no header left": {header{"traceparent": parent, "X": make([]string, 32)}, header{"X": make([]string, 32)}},
	} {
		got, err := status.NormalizeHeader(c.in, status.Normalized{}, "c1", "engine")
		if err != nil || !reflect.DeepEqual(header(got), c.want) {
			t.Errorf("%s: got %.80q, %v", name, got, err)
		}
	}
}

func FuzzTraceHeaders(f *testing.F) {
	f.Add("00-a-b-01", strings.Repeat("a=1, ", 1000), "\x00")
	f.Fuzz(func(t *testing.T, parent, state, baggage string) {
		got, err := status.NormalizeHeader(header{"traceparent": {parent}, "tracestate": {state}, "baggage": {baggage}}, status.Normalized{}, "c1", "engine")
		if err != nil {
			t.Fatal(err)
		}
		if again, _ := status.NormalizeHeader(got, status.Normalized{}, "c1", "engine"); len(got) > 0 && !reflect.DeepEqual(got, again) {
			t.Fatalf("the stored headers %q are not valid", got)
		}
	})
}
