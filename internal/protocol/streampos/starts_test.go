package streampos_test

import (
	"math"
	"strconv"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

var (
	created = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	key     = []byte("secret")
)

func hours(n int) time.Time { return created.Add(time.Duration(n) * time.Hour) }

func newStream() *streampos.Starts {
	return streampos.NewStarts(strconv.FormatInt(created.UnixNano(), 36))
}

func TestStartsJudgePositions(t *testing.T) {
	first := newStream().Append(10, false, hours(1), key)
	undone := first.Append(20, false, hours(2), key)
	restored := first.Append(15, false, hours(3), key)
	cut := restored.Append(30, true, hours(4), key)
	for _, tt := range []struct {
		name       string
		epoch      string
		seq        uint64
		want, kept bool
	}{
		{"the end of the stream's first epoch", cut.Stream(), 10, true, true},
		{"beyond it", cut.Stream(), 11, false, true},
		{"the end of the copy", first.Current(), 15, true, true},
		{"beyond the copy", first.Current(), 16, false, true},
		{"an undone start, with a sequence that the copy has", undone.Current(), 15, true, true},
		{"an undone start, with an earlier sequence that the copy lacks", undone.Current(), 16, false, true},
		{"an undone start, with a sequence of its own", undone.Current(), 21, false, false},
		{"what survived a power cut", restored.Current(), 30, true, true},
		{"ahead of the disk", restored.Current(), 31, false, false},
		{"the current start", cut.Current(), math.MaxUint64, true, true},
		{"another stream", "abc", 0, false, false},
	} {
		parsed := streampos.ParseStarts(cut.String(), cut.Current())
		if got, kept := parsed.Accepts(tt.epoch, tt.seq), parsed.AcceptsKept(tt.epoch, tt.seq); got != tt.want || kept != tt.kept {
			t.Errorf("%s: accepted: %t, and from a client that keeps its epoch: %t", tt.name, got, kept)
		}
	}
	if got := cut.Surviving(40, hours(3)); got != 30 {
		t.Errorf("sequence 40 from before the power cut survives as %d, want 30", got)
	}
	if got := cut.Surviving(40, hours(5)); got != 40 {
		t.Errorf("sequence 40 from after the power cut survives as %d", got)
	}
	if _, at, ok := cut.Undid(undone.Current(), key); !ok || !at.Equal(hours(3)) {
		t.Errorf("the undone start proves a restore: %t, at %v", ok, at)
	}
	if _, _, ok := cut.Undid(first.Append(20, false, hours(2), []byte("guess")).Current(), key); ok {
		t.Error("a forged epoch proves a restore")
	}
}

func TestListOfStartsIsBounded(t *testing.T) {
	s := newStream().Append(10, false, hours(1), key)
	withStatuses := s.Current()
	s = s.Append(20, false, hours(2), key)
	empty := s.Current()
	for range 200 {
		s = s.Append(20, false, hours(2), key)
	}
	if !s.Accepts(withStatuses, 20) || !s.Accepts(empty, 20) || s.Accepts(empty, 21) {
		t.Error("starts without statuses have changed which positions are valid")
	}
	for i := range uint64(200) {
		s = s.Append(21+i, false, hours(3), key)
	}
	if s.Accepts(withStatuses, 20) || len(s.String()) > 2500 {
		t.Errorf("the list has %d bytes, or accepts a start that it has dropped", len(s.String()))
	}
	for _, dropped := range []string{withStatuses, empty} {
		if _, _, ok := s.Undid(dropped, key); ok {
			t.Error("a dropped start proves a restore")
		}
	}
}

func TestPositionsOfTwoStartsCombine(t *testing.T) {
	first := newStream().Append(0, false, hours(1), key)
	earlier := streampos.Position{Epoch: first.Current(), After: 9}
	later := streampos.Position{Epoch: first.Append(10, false, hours(2), key).Current(), After: 12}
	for _, pair := range [][2]streampos.Position{{earlier, later}, {later, earlier}} {
		if lower, higher := streampos.Lower(pair[0], pair[1]), streampos.Higher(pair[0], pair[1]); !lower.Equal(earlier) || !higher.Equal(later) {
			t.Errorf("the lower is %v and the higher %v", lower, higher)
		}
	}
}

func FuzzStarts(f *testing.F) {
	s := newStream().Append(10, true, hours(1), key)
	f.Add(s.String(), s.Current(), s.Append(20, false, hours(2), key).Current(), uint64(15))
	f.Fuzz(func(t *testing.T, text, current, epoch string, seq uint64) {
		s := streampos.ParseStarts(text, current)
		if s.Current() != current {
			t.Fatalf("the current epoch is %q", s.Current())
		}
		if s.Accepts(epoch, seq) && !s.AcceptsKept(epoch, seq) {
			t.Error("the rule for kept epochs is the stricter one")
		}
		if _, _, ok := s.Undid(epoch, []byte("unknown to the fuzzer")); ok {
			t.Error("an unsigned epoch proves a restore")
		}
	})
}
