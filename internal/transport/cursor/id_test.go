package cursor_test

import (
	"reflect"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/cursor"
)

func TestParseResolvesResumePosition(t *testing.T) {
	for id, want := range map[string]streampos.Position{
		"0":                {Seen: map[string]uint64{}},
		"53-ep":            {Epoch: "ep", After: 53, Seen: map[string]uint64{}},
		"53-ep-0":          {Epoch: "ep", After: 53, Seen: map[string]uint64{}},
		"53-ep-3.engine.3": {Epoch: "ep", After: 50, Seen: map[string]uint64{"status.c1.engine": 53}},
		// An engine status that was delivered late, after newer tool statuses.
		"53-ep-3.engine.3.tool.20": {Epoch: "ep", After: 50, Seen: map[string]uint64{"status.c1.engine": 53, "status.c1.tool": 70}},
	} {
		if got, ok := cursor.Parse(id); !ok || !reflect.DeepEqual(got.Position("c1"), want) {
			t.Errorf("%s: %+v, want %+v", id, got.Position("c1"), want)
		}
	}
	for _, id := range []string{"", "x", "53-", "53-ep-", "53-ep-54", "53-ep-x", "53-ep-3.", "53-ep-3.engine", "53-ep-3.Engine.3", "53-ep-3.engine.-1", "53-ep-3.engine.18446744073709551615"} {
		if _, ok := cursor.Parse(id); ok {
			t.Errorf("Parse(%q) succeeded", id)
		}
	}
}
