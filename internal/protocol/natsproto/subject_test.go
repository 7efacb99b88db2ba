package natsproto_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

func TestIsLiteralAndIsPattern(t *testing.T) {
	for _, c := range []struct {
		subject          string
		literal, pattern bool
	}{
		{"a", true, true},
		{"a.b.c", true, true},
		{"a*.>b", true, true}, // only whole tokens are wildcards
		{"a.*", false, true},
		{"*.b", false, true},
		{"a.>", false, true},
		{">", false, true},
		{"a.>.c", false, false},
		{"", false, false},
		{".a", false, false},
		{"a.", false, false},
		{"a..b", false, false},
		{"a b", false, false},
		{"a\r\n", false, false},
	} {
		if got := natsproto.IsLiteral(c.subject); got != c.literal {
			t.Errorf("IsLiteral(%q) = %v", c.subject, got)
		}
		if got := natsproto.IsPattern(c.subject); got != c.pattern {
			t.Errorf("IsPattern(%q) = %v", c.subject, got)
		}
	}
}
