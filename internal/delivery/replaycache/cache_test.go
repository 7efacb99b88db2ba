package replaycache_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/replaycache"
)

const (
	engine = "status.c1.engine"
	tool   = "status.c1.tool"
)

// largeLimits returns limits that no test reaches.
func largeLimits() replaycache.Limits {
	return replaycache.Limits{Bytes: 1 << 20, TopicBytes: 1 << 20, TopicStatuses: 1000}
}

func status(subject string, seq uint64) replaycache.Status {
	return replaycache.Status{Subject: subject, Sequence: seq, Header: []byte("a:b\n"), Data: fmt.Appendf(nil, "%06d", seq)}
}

// newOpenCache returns a cache on which Reset has been called.
func newOpenCache(s *replaycache.Store, base uint64, floors map[string]uint64) *replaycache.Cache {
	t := s.NewCache("")
	t.Reset(base, floors)
	return t
}

func add(t *replaycache.Cache, subject string, seqs ...uint64) {
	for _, seq := range seqs {
		t.Add(status(subject, seq))
	}
}

// wantAfter checks that the query returns exactly seqs. A nil seqs means that it must not be
// covered.
func wantAfter(t *testing.T, cache *replaycache.Cache, p replaycache.Query, seqs []uint64) {
	t.Helper()
	all, covered := cache.After(p)
	got := []uint64{}
	for _, st := range all {
		got = append(got, st.Sequence)
		if string(st.Data) != fmt.Sprintf("%06d", st.Sequence) || string(st.Header) != "a:b\n" {
			t.Errorf("%d has %q and %q", st.Sequence, st.Header, st.Data)
		}
	}
	if covered != (seqs != nil) || !slices.Equal(got, seqs) {
		t.Errorf("query %+v: got %v, covered: %v; want %v", p, got, covered, seqs)
	}
}

func TestAfterReturnsStatusesInStreamOrder(t *testing.T) {
	l := newOpenCache(replaycache.NewStore(largeLimits()), 0, nil)
	add(l, engine, 3, 5)
	add(l, tool, 9)
	add(l, engine, 7) // recovered out of order
	wantAfter(t, l, replaycache.Query{}, []uint64{3, 5, 7, 9})
	wantAfter(t, l, replaycache.Query{After: 3}, []uint64{5, 7, 9})
	wantAfter(t, l, replaycache.Query{After: 3, Seen: map[string]uint64{engine: 5, tool: 9}}, []uint64{7})
	wantAfter(t, l, replaycache.Query{After: 9}, []uint64{})
}

func TestAfterReportsCoverage(t *testing.T) {
	for _, c := range []struct {
		name  string
		do    func(*replaycache.Cache)
		place replaycache.Query
		want  []uint64
	}{
		{"position before the floor", func(l *replaycache.Cache) { l.Reset(0, map[string]uint64{engine: 4}); add(l, engine, 6) }, replaycache.Query{After: 3}, nil},
		{"position at the floor", func(l *replaycache.Cache) { l.Reset(0, map[string]uint64{engine: 4}); add(l, engine, 6) }, replaycache.Query{After: 4}, []uint64{6}},
		{"subject position at the floor", func(l *replaycache.Cache) { l.Reset(0, map[string]uint64{engine: 4}); add(l, engine, 6) }, replaycache.Query{Seen: map[string]uint64{engine: 4}}, []uint64{6}},
		{"position before the base", func(l *replaycache.Cache) { l.Reset(4, nil); add(l, engine, 6) }, replaycache.Query{After: 3, Seen: map[string]uint64{engine: 5}}, nil},
		{"position at the base", func(l *replaycache.Cache) { l.Reset(4, nil); add(l, engine, 6) }, replaycache.Query{After: 4}, []uint64{6}},
		{"position before a skip", func(l *replaycache.Cache) { l.Reset(0, nil); add(l, engine, 6); l.Skip(tool, 5) }, replaycache.Query{After: 4}, nil},
		{"position at a skip", func(l *replaycache.Cache) { l.Reset(0, nil); add(l, engine, 6); l.Skip(tool, 5) }, replaycache.Query{After: 5}, []uint64{6}},
		{"lower skip has no effect", func(l *replaycache.Cache) { l.Reset(0, nil); l.Skip(tool, 5); l.Skip(tool, 3) }, replaycache.Query{After: 4}, nil},
		{"forgotten", func(l *replaycache.Cache) { l.Reset(0, nil); add(l, engine, 6); l.Invalidate(8); add(l, engine, 9) }, replaycache.Query{After: 7, Seen: map[string]uint64{engine: 6}}, nil},
		{"position at the invalidation", func(l *replaycache.Cache) { l.Reset(0, nil); add(l, engine, 6); l.Invalidate(8); add(l, engine, 9) }, replaycache.Query{After: 8}, []uint64{9}},
		{"lower invalidation has no effect", func(l *replaycache.Cache) { l.Reset(6, nil); l.Invalidate(4) }, replaycache.Query{After: 5}, nil},
		{"not begun", func(l *replaycache.Cache) { add(l, engine, 6); l.Skip(engine, 6) }, replaycache.Query{After: 6}, nil},
		{"closed", func(l *replaycache.Cache) { l.Reset(0, nil); add(l, engine, 6); l.Close(); add(l, engine, 7) }, replaycache.Query{After: 7}, nil},
		{"begun again", func(l *replaycache.Cache) {
			l.Reset(0, nil)
			add(l, engine, 6)
			l.Close()
			l.Reset(7, nil)
			add(l, engine, 8)
		}, replaycache.Query{After: 7}, []uint64{8}},
		{"position before a second Reset", func(l *replaycache.Cache) { l.Reset(0, nil); l.Reset(7, nil) }, replaycache.Query{After: 6}, nil},
		{"status removed by retention", func(l *replaycache.Cache) { l.Reset(0, nil); add(l, engine, 6, 8) }, replaycache.Query{After: 5, First: 7}, nil},
		{"removed status was already received", func(l *replaycache.Cache) { l.Reset(0, nil); add(l, engine, 6, 8) }, replaycache.Query{After: 6, First: 8}, []uint64{8}},
		{"above the per-subject retention limit", func(l *replaycache.Cache) { l.Reset(0, nil); add(l, engine, 6, 8, 10); add(l, tool, 7) }, replaycache.Query{PerSubject: 2}, nil},
		{"at the per-subject retention limit", func(l *replaycache.Cache) { l.Reset(0, nil); add(l, engine, 6, 8, 10); add(l, tool, 7) }, replaycache.Query{After: 6, PerSubject: 2}, []uint64{7, 8, 10}},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := replaycache.NewStore(largeLimits()).NewCache("")
			c.do(l)
			wantAfter(t, l, c.place, c.want)
		})
	}
}

func TestLiteralCacheUsesSubjectPosition(t *testing.T) {
	l := replaycache.NewStore(largeLimits()).NewCache(engine)
	l.Reset(10, nil)
	add(l, engine, 12, 14)
	wantAfter(t, l, replaycache.Query{After: 3, Seen: map[string]uint64{engine: 12}}, []uint64{14})
	wantAfter(t, l, replaycache.Query{After: 3, Seen: map[string]uint64{engine: 9}}, nil)
	wantAfter(t, l, replaycache.Query{After: 10}, []uint64{12, 14})
}

func TestTopicLimitEvictsOldestStatuses(t *testing.T) {
	size := sizeOf(status(engine, 10))
	for _, c := range []struct {
		name   string
		limits replaycache.Limits
	}{
		{"too many", replaycache.Limits{Bytes: 1 << 20, TopicBytes: 1 << 20, TopicStatuses: 2}},
		{"too large", replaycache.Limits{Bytes: 1 << 20, TopicBytes: 2 * size, TopicStatuses: 1000}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := replaycache.NewStore(c.limits)
			l, other := newOpenCache(s, 0, nil), newOpenCache(s, 0, nil)
			add(l, engine, 10)
			add(other, engine, 11)
			add(l, engine, 12)
			wantAfter(t, l, replaycache.Query{}, []uint64{10, 12})
			add(l, engine, 14)
			wantAfter(t, l, replaycache.Query{After: 9}, nil)
			wantAfter(t, l, replaycache.Query{After: 10}, []uint64{12, 14})
			wantAfter(t, other, replaycache.Query{}, []uint64{11})
			if got := s.Stats(); got.Statuses != 3 || got.Bytes != 3*size || s.OverLimit() {
				t.Errorf("%+v, over: %v", got, s.OverLimit())
			}
		})
	}
}

// sizeOf returns the number of bytes that a status counts against the limits.
func sizeOf(st replaycache.Status) int {
	s := replaycache.NewStore(largeLimits())
	newOpenCache(s, 0, nil).Add(st)
	return s.Stats().Bytes
}

func TestOversizedStatusIsNotCached(t *testing.T) {
	size := sizeOf(status(engine, 10))
	for _, limits := range []replaycache.Limits{
		{Bytes: size, TopicBytes: 10 * size, TopicStatuses: 10},
		{Bytes: 10 * size, TopicBytes: size, TopicStatuses: 10},
	} {
		s := replaycache.NewStore(limits)
		l := newOpenCache(s, 0, nil)
		add(l, engine, 10)
		large := status(tool, 11)
		large.Data = append(large.Data, 'x')
		l.Add(large)
		wantAfter(t, l, replaycache.Query{After: 10}, nil)
		wantAfter(t, l, replaycache.Query{After: 11}, []uint64{})
		if got := s.Stats(); got != (replaycache.Stats{}) {
			t.Errorf("%+v", got)
		}
		add(l, engine, 12)
		wantAfter(t, l, replaycache.Query{After: 11}, []uint64{12})
	}
}

func TestDropOldestEvictsAcrossCaches(t *testing.T) {
	size := sizeOf(status(engine, 10))
	s := replaycache.NewStore(replaycache.Limits{Bytes: 3 * size, TopicBytes: 1 << 20, TopicStatuses: 1000})
	a, b := newOpenCache(s, 0, nil), newOpenCache(s, 0, nil)
	s.DropOldest() // no-op on an empty store
	add(a, engine, 10)
	add(b, engine, 11)
	add(a, engine, 12)
	if s.OverLimit() {
		t.Error("over the limit with three statuses")
	}
	add(b, engine, 13)
	if !s.OverLimit() {
		t.Error("not over the limit with four statuses")
	}
	s.DropOldest()
	if s.OverLimit() {
		t.Error("over the limit with three statuses")
	}
	wantAfter(t, a, replaycache.Query{}, nil)
	wantAfter(t, a, replaycache.Query{After: 10}, []uint64{12})
	wantAfter(t, b, replaycache.Query{}, []uint64{11, 13})
	a.Close()
	s.DropOldest()
	wantAfter(t, b, replaycache.Query{After: 11}, []uint64{13})
	add(b, engine, 15)
	wantAfter(t, b, replaycache.Query{After: 11}, []uint64{13, 15})
	b.Close()
	if got := s.Stats(); got != (replaycache.Stats{}) {
		t.Errorf("got %+v, want an empty store", got)
	}
}
