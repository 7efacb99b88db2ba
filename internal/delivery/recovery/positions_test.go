package recovery

import (
	"maps"
	"testing"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

func TestTrackerClassify(t *testing.T) {
	tests := []struct {
		name      string
		last      uint64 // 0 means that the subject is unknown
		resumable bool
		seq, prev uint64
		want      Action
	}{
		{"first status in a topic that spans conversations", 0, false, 7, 3, Deliver},
		{"first status of an empty subject", 0, true, 7, 0, Deliver},
		{"second status of an empty subject", 0, true, 7, 3, Recover},
		{"next status", 7, true, 9, 7, Deliver},
		{"next status after all earlier ones expired", 7, true, 9, 0, Deliver},
		{"next status after its predecessor expired", 7, true, 9, 2, Deliver},
		{"one status missing", 7, true, 11, 9, Recover},
		{"duplicate", 7, true, 7, 3, Drop},
		{"older status", 7, true, 5, 3, Drop},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			p := NewTracker("status.c.*", tt.resumable)
			if tt.last > 0 {
				p.SkipTo("status.c.engine", tt.last)
			}
			if got := p.Classify("status.c.engine", tt.seq, tt.prev); got != tt.want {
				t.Fatalf("got %d, want %d", got, tt.want)
			}
		})
	}
}

func TestTrackerNeverMovesBackward(t *testing.T) {
	p := NewTracker("status.c.*", true)
	p.SkipTo("a", 5)
	p.SkipTo("a", 3)
	if p.AcceptedUpTo("a") != 5 || p.stateOf("a").delivered.Load() != 5 {
		t.Fatalf("sequence decreased to %d", p.AcceptedUpTo("a"))
	}
}

func TestPositionCoversOnlyDeliveredStatuses(t *testing.T) {
	for _, c := range []struct {
		name    string
		subject string
		do      func(p *Tracker)
		want    streampos.Position
	}{
		{"nothing yet", "status.c.*", func(*Tracker) {}, streampos.Position{}},
		{"statuses stored before the start", "status.c.*", func(p *Tracker) { p.SkipTo("a", 3); p.MarkComplete(7) }, streampos.Position{After: 7}},
		{"accepted but not delivered", "status.c.*", func(p *Tracker) { p.MarkComplete(7); p.Accept("a", 9) }, streampos.Position{After: 7}},
		{"delivered", "status.c.*", func(p *Tracker) { p.MarkComplete(7); p.Accept("a", 9).MarkDelivered(9); p.SkipTo("b", 11) }, streampos.Position{After: 7, Seen: map[string]uint64{"a": 9, "b": 11}}},
		{"complete up to a later sequence", "status.c.*", func(p *Tracker) { p.SkipTo("a", 9); p.SkipTo("b", 12); p.MarkComplete(10) }, streampos.Position{After: 10, Seen: map[string]uint64{"b": 12}}},
		{"literal subject", "a", func(p *Tracker) { p.MarkComplete(7); p.Accept("a", 9).MarkDelivered(9) }, streampos.Position{After: 9}},
		{"literal subject behind After", "a", func(p *Tracker) { p.MarkComplete(12); p.SkipTo("a", 9) }, streampos.Position{After: 12}},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := NewTracker(c.subject, true)
			if before := p.Position(); before.After != 0 || before.Seen != nil {
				t.Fatalf("began with %v", before)
			}
			c.do(p)
			p.InvalidatePosition()
			if got := p.Position(); got.After != c.want.After || !maps.Equal(got.Seen, c.want.Seen) {
				t.Fatalf("got %v, want %v", got, c.want)
			}
		})
	}
}

func TestPositionIsCachedBetweenDeliveries(t *testing.T) {
	p := NewTracker("status.c.*", true)
	p.SkipTo("a", 9)
	p.Position()
	if n := testing.AllocsPerRun(100, func() { p.Position() }); n != 0 {
		t.Fatalf("%v allocations", n)
	}
}
