package recovery

import (
	"maps"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

func TestGapReadPosition(t *testing.T) {
	const a, b = "status.c.a", "status.c.b"
	for _, c := range []struct {
		name       string
		gap        Gap
		hasMissing bool
		want       streampos.Position
	}{
		{"whole topic", Gap{Subject: "status.c.*", Last: map[string]uint64{a: 20}}, true, streampos.Position{After: 5, Seen: map[string]uint64{a: 9, b: 12}}},
		{"single subject", Gap{Subject: a, Last: map[string]uint64{a: 20}}, true, streampos.Position{After: 5, Seen: map[string]uint64{a: 9}}},
		{"one of several subjects has a gap", Gap{Subject: "status.c.*", Last: map[string]uint64{a: 9, b: 13}}, true, streampos.Position{After: 5, Seen: map[string]uint64{a: 9, b: 12}}},
		{"subject without earlier statuses", Gap{Subject: "status.c.d", Last: map[string]uint64{"status.c.d": 6}}, true, streampos.Position{After: 5}},
		{"nothing missing", Gap{Subject: a, Last: map[string]uint64{a: 9}}, false, streampos.Position{After: 5, Seen: map[string]uint64{a: 9}}},
		{"empty gap", Gap{Subject: b}, false, streampos.Position{After: 5, Seen: map[string]uint64{b: 12}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := NewTracker("status.c.*", true)
			p.MarkComplete(5)
			p.SkipTo(a, 9)
			p.SkipTo(b, 12)
			p.SkipTo("status.c.old", 5) // covered by After, so it is not listed in Seen
			got, hasMissing := c.gap.ReadPosition(p)
			if hasMissing != c.hasMissing || got.After != c.want.After || !maps.Equal(got.Seen, c.want.Seen) {
				t.Fatalf("got %v, %v", got, hasMissing)
			}
		})
	}
}

func TestGapEndIsHighestSequence(t *testing.T) {
	if end := (&Gap{}).End(); end != 0 {
		t.Fatal(end)
	}
	if end := (&Gap{Last: map[string]uint64{"a": 3, "b": 9, "c": 5}}).End(); end != 9 {
		t.Fatal(end)
	}
}

func TestTrackerCovers(t *testing.T) {
	for _, c := range []struct {
		name    string
		subject string
		after   uint64
		seen    map[string]uint64
		want    bool
	}{
		{"receiver is behind", "status.c.*", 4, map[string]uint64{"status.c.a": 8}, true},
		{"receiver is at the same position", "status.c.*", 5, map[string]uint64{"status.c.a": 9}, true},
		{"receiver is ahead on one subject", "status.c.*", 5, map[string]uint64{"status.c.a": 10}, false},
		{"receiver is ahead on an unknown subject", "status.c.*", 5, map[string]uint64{"status.c.b": 6}, false},
		{"unknown subject is covered by After", "status.c.*", 5, map[string]uint64{"status.c.b": 5}, true},
		{"receiver is ahead on all subjects", "status.c.*", 6, nil, false},
		{"literal topic, receiver at its last status", "status.c.a", 9, nil, true},
		{"literal topic, receiver ahead", "status.c.a", 10, nil, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := NewTracker(c.subject, true)
			p.MarkComplete(5)
			p.SkipTo("status.c.a", 9)
			if got := p.Covers(c.after, c.seen); got != c.want {
				t.Fatal(got)
			}
		})
	}
}
