package runop_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/runop"
)

func TestTextPositionHeader(t *testing.T) {
	for header, want := range map[string]runop.TextPosition{
		"first":    {Attempt: 1, IsFirst: true},
		"0":        {Attempt: 1},
		"1200":     {Offset: 1200, Attempt: 1},
		"1200 2 0": {Offset: 1200, Attempt: 2},
		"0 1 7":    {Attempt: 1, Replacements: 7},
	} {
		if got, ok := runop.ParseTextPosition([]byte(header)); !ok || got != want {
			t.Errorf("%q is read as %+v, %t", header, got, ok)
		}
		if got := string(want.Append(nil)); got != header {
			t.Errorf("%+v is written as %q", want, got)
		}
	}
	for _, header := range []string{"", "-1", "1 2 3 4", "1  2", "x"} {
		if got, ok := runop.ParseTextPosition([]byte(header)); ok {
			t.Errorf("%q is read as %+v", header, got)
		}
	}
}
