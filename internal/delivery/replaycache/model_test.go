package replaycache_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/replaycache"
)

// modelTopic is a cache together with a reference model of its history.
type modelTopic struct {
	cache   *replaycache.Cache
	literal bool
	open    bool
	added   []replaycache.Status // since the last Reset, including evicted ones
	base    uint64               // nothing up to this sequence is covered
	skipped map[string]uint64    // the same per subject
	newest  map[string]uint64    // last sequence per subject
}

var subjects = []string{engine, tool, "status.c1.info"}

// runModel executes the program on several caches that share a store. It checks that every
// covered result is complete and that the limits hold.
func runModel(t *testing.T, program []byte) {
	size := sizeOf(status(engine, 10))
	limits := replaycache.Limits{Bytes: 12 * size, TopicBytes: 6 * size, TopicStatuses: 5}
	s := replaycache.NewStore(limits)
	var all []*modelTopic
	for i := range 3 {
		p := &modelTopic{literal: i == 0, newest: map[string]uint64{}}
		p.cache = s.NewCache([]string{engine, "", ""}[i])
		all = append(all, p)
	}
	var seq uint64 = 100
	for ; len(program) >= 3; program = program[3:] {
		p, arg := all[int(program[1])%len(all)], uint64(program[2])
		subject := subjects[int(arg)%len(subjects)]
		if p.literal {
			subject = engine
		}
		seq++
		switch op := program[0] % 16; {
		case op < 8: // a late status has a lower sequence than another subject's last
			n := max(seq-arg%8, p.newest[subject]+1)
			seq = max(seq, n)
			p.newest[subject] = n
			st := status(subject, n)
			p.cache.Add(st)
			if p.open {
				p.added = append(p.added, st)
			}
		case op == 8:
			p.cache.Skip(subject, seq)
			p.newest[subject] = seq
			if p.open {
				p.skipped[subject] = seq
			}
		case op == 9:
			p.cache.Invalidate(seq)
			p.base = max(p.base, seq)
		case op == 10:
			p.cache.Close()
			p.open = false
		case op == 11:
			floors := map[string]uint64{subject: seq - arg%4}
			p.open, p.base, p.added, p.skipped = true, seq-arg%16, nil, map[string]uint64{subject: seq - arg%4}
			p.newest[subject] = max(p.newest[subject], seq-arg%4)
			p.cache.Reset(p.base, floors)
			for subject := range p.newest { // later statuses must be above the new base
				p.newest[subject] = max(p.newest[subject], p.base, p.skipped[subject])
			}
			for _, subject := range subjects {
				p.newest[subject] = max(p.newest[subject], p.base)
			}
		case op == 12:
			s.DropOldest()
		default:
			query := replaycache.Query{After: seq - min(seq, arg%32), Seen: map[string]uint64{subject: seq - arg%8}}
			p.verify(t, query)
		}
		for s.OverLimit() {
			s.DropOldest()
		}
		if got := s.Stats(); got.Bytes > limits.Bytes || got.Bytes != got.Statuses*size {
			t.Fatalf("stats %+v violate limits %+v", got, limits)
		}
	}
	for _, p := range all {
		p.verify(t, replaycache.Query{After: seq - 10})
		p.cache.Close()
	}
	if got := s.Stats(); got != (replaycache.Stats{}) {
		t.Fatalf("got %+v, want an empty store", got)
	}
}

// verify checks that a covered result has every status after the position.
func (p *modelTopic) verify(t *testing.T, query replaycache.Query) {
	got, covered := p.cache.After(query)
	if !covered {
		if len(got) > 0 {
			t.Fatal("got statuses although the query is not covered")
		}
		return
	}
	sequenceFor := func(subject string) uint64 { return max(query.After, query.Seen[subject]) }
	if !p.open {
		t.Fatal("a closed cache covers the query")
	}
	if p.literal && sequenceFor(engine) < p.base || !p.literal && query.After < p.base {
		t.Fatalf("query %+v is covered although the base is %d", query, p.base)
	}
	var want []uint64
	for _, st := range p.added {
		if st.Sequence > sequenceFor(st.Subject) {
			want = append(want, st.Sequence)
		}
	}
	for subject, skipped := range p.skipped {
		if sequenceFor(subject) < skipped {
			t.Fatalf("query %+v is covered although %d on %s was skipped", query, skipped, subject)
		}
	}
	slices.Sort(want)
	var have []uint64
	for _, st := range got {
		have = append(have, st.Sequence)
	}
	if !slices.Equal(have, want) {
		t.Fatalf("query %+v: got %v, want %v", query, have, want)
	}
}

func TestCacheReturnsCompleteResultOrMiss(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 3))
		program := make([]byte, 3*(10+random.IntN(300)))
		for i := range program {
			program[i] = byte(random.Uint32())
		}
		runModel(t, program)
	}
}

func FuzzCacheReturnsCompleteResultOrMiss(f *testing.F) {
	f.Add([]byte{11, 1, 0, 0, 1, 1, 0, 1, 2, 13, 1, 20})
	f.Fuzz(func(t *testing.T, program []byte) { runModel(t, program[:min(len(program), 2000)]) })
}
