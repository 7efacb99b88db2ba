package sse_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/transport/sse"
)

// A line break anywhere in the data would end the event's data field.
func TestMultilineStatusIsOneEvent(t *testing.T) {
	for in, want := range map[string]string{
		`{"a":1}`:         `{"a":1}`,
		"\n{\"a\":1}":     ` {"a":1}`,
		"\r{\"a\":1}":     ` {"a":1}`,
		"{\r\n\"a\":1}\n": `{  "a":1} `,

		"\"\u0085\u2028…\\\\\u2029\"": `"\u0085\u2028…\\\u2029"`,
	} {
		if got := sse.OneLine(in); got != want {
			t.Errorf("%q becomes %q, want %q", in, got, want)
		}
	}
}
