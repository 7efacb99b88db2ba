package runop_test

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/runop"
)

func TestWritersNumberTheirOwnIDs(t *testing.T) {
	var one, other runop.DeltaIDs
	writer, first := runop.ParseDeltaID("c.engine." + one.Next())
	same, second := runop.ParseDeltaID("c.engine." + one.Next())
	another, _ := runop.ParseDeltaID("c.engine." + other.Next())
	if first != 1 || second != 2 || writer != same || writer == another {
		t.Errorf("got %s %d, %s %d and %s", writer, first, same, second, another)
	}
}

func TestApplicationIDsHaveNoWriter(t *testing.T) {
	for _, id := range []string{"", "7", "abcdefghijkl-1", "~sw~short~1", "~sw~abcdefghijkl~", "~sw~abcdefghijkl~-1", "x~sw~abcdefghijkl~1"} {
		if _, number := runop.ParseDeltaID("c.engine." + id); number != 0 {
			t.Errorf("%q has the number %d", id, number)
		}
	}
}

func FuzzParseDeltaID(f *testing.F) {
	f.Add("c.engine.~sw~abcdefghijkl~1")
	f.Add(".~sw~abcdefghijkl")
	f.Fuzz(func(t *testing.T, id string) {
		if writer, number := runop.ParseDeltaID(id); number != 0 && !strings.HasPrefix(id, writer+"~") {
			t.Errorf("%q has the writer %q", id, writer)
		}
	})
}
