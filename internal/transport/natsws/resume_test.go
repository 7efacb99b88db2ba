package natsws

import (
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
)

func FuzzParsePosition(f *testing.F) {
	for _, seed := range []string{`{"epoch":"e","after":1,"seen":{"engine":3,"tool":2}}`, `{"epoch":"e","seen":{"*":1}}`, `{"after":-1}`, "null", "{"} {
		f.Add("status.c1.*", []byte(seed))
		f.Add("status.c1.engine", []byte(seed))
	}
	f.Fuzz(func(t *testing.T, subject string, text []byte) {
		p, _, valid := parsePosition(subject, text)
		if valid != (p.Epoch != "") || len(p.Seen) > maxSeen {
			t.Fatalf("got %+v, valid: %v", p, valid)
		}
		for literal := range p.Seen {
			if !natsproto.IsLiteral(literal) || !natsproto.Matches(subject, literal) {
				t.Fatalf("the position for %q has %q", subject, literal)
			}
		}
	})
}
