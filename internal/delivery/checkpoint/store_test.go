package checkpoint_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
)

func TestResumableRequiresUniqueID(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		want bool
	}{
		{"0b0a5ac8-8d3b-4b0e-9a0f-2b5a3a6f2c11", true},
		{"abcdefghijklmnopqrst", true},
		{strings.Repeat("x", checkpoint.MaxNameBytes), true},
		{"", false},
		{"abcdefghijklmnopqrs", false},
		{strings.Repeat("x", checkpoint.MaxNameBytes+1), false},
		{"NATS CLI Version 0.3.0", false},
		{"abcdefghijklmnopqrst\n", false},
		{"äbcdefghijklmnopqrst", false},
	} {
		if got := checkpoint.Resumable(c.name); got != c.want {
			t.Errorf("%q: %v", c.name, got)
		}
	}
}

func TestNextConnectionResumesFromCheckpoint(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{})
	h := mustOpen(t, s, key("alice", "1"))
	setSequence(h, engineSubject(1), 7)
	h.Set(map[string]checkpoint.Checkpoint{
		engineSubject(1): {Place: streampos.Position{After: 9}, Subscriptions: 1},
		"status.c2.*":    {Place: streampos.Position{After: 3, Seen: map[string]uint64{"status.c2.tool": 8}}, Subscriptions: 1},
		"status.c3.>":    {Place: streampos.Position{After: 1}, Subscriptions: 1},
		"status.gone.*":  {Place: streampos.Position{After: 2}, Subscriptions: 1},
	})
	h.Set(map[string]checkpoint.Checkpoint{"status.gone.*": {}})
	h.Close()
	h.Close()

	for _, other := range []checkpoint.Key{key("bob", "1"), key("alice", "2")} {
		wantResumesFrom(t, mustOpen(t, s, other), engineSubject(1), 0)
	}
	next := mustOpen(t, s, key("alice", "1"))
	wantResumesFrom(t, next, engineSubject(1), 9, 0)
	wantResumesFrom(t, next, "status.gone.*", 0)
	if p, ok := next.Take("status.c2.*"); !ok || p.Place.After != 3 || p.Place.Seen["status.c2.tool"] != 8 {
		t.Fatalf("wildcard subscription resumes from %v (%v)", p, ok)
	}
	next.Set(map[string]checkpoint.Checkpoint{"status.c2.*": {}})
	// Both resumed and not yet resumed checkpoints carry over.
	setSequence(next, engineSubject(1), 9)
	next.Close()
	third := mustOpen(t, s, key("alice", "1"))
	wantResumesFrom(t, third, engineSubject(1), 9)
	wantResumesFrom(t, third, "status.c3.>", 1)
	wantResumesFrom(t, third, "status.c2.*", 0) // unsubscribed above
}

func TestResumeCountMatchesSubscriptionCount(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{})
	h := mustOpen(t, s, key("alice", "1"))
	setWithSubscriptions(h, engineSubject(1), 5, 2)
	h.Close()
	next := mustOpen(t, s, key("alice", "1"))
	wantResumesFrom(t, next, engineSubject(1), 5)
	setSequence(next, engineSubject(1), 5)
	next.Close() // closed before the second subscription resumed
	third := mustOpen(t, s, key("alice", "1"))
	wantResumesFrom(t, third, engineSubject(1), 5, 5, 0)
}

// A client that disconnects while its SUB is pending must still resume that subscription after
// it reconnects.
func TestCheckpointSurvivesPendingSubscription(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{})
	h := mustOpen(t, s, key("alice", "1"))
	setWithSubscriptions(h, engineSubject(1), 5, 2)
	h.Close()
	for _, c := range []struct {
		name   string
		action func(*checkpoint.Holder)
		want   []uint64
	}{
		{"next connection opens first", func(*checkpoint.Holder) {}, []uint64{5, 5, 0}},
		{"connection closes first", func(h *checkpoint.Holder) { h.Close() }, []uint64{5, 5, 0}},
		{"subscription succeeds", func(h *checkpoint.Holder) { setSequence(h, engineSubject(1), 5) }, []uint64{5, 5, 0}},
		{"subscription ends immediately", func(h *checkpoint.Holder) {
			h.Leave(engineSubject(1), checkpoint.Checkpoint{Place: streampos.Position{After: 5}})
		}, []uint64{5, 5, 0}},
		{"subscription is rejected", func(h *checkpoint.Holder) { h.Set(map[string]checkpoint.Checkpoint{engineSubject(1): {}}) }, []uint64{0}},
	} {
		t.Run(c.name, func(t *testing.T) {
			subscribing := mustOpen(t, s, key("alice", "1"))
			wantResumesFrom(t, subscribing, engineSubject(1), 5)
			c.action(subscribing)
			next := mustOpen(t, s, key("alice", "1"))
			subscribing.Close()
			wantResumesFrom(t, next, engineSubject(1), c.want...)
			setWithSubscriptions(next, engineSubject(1), 5, 2)
			next.Close()
		})
	}
}

func TestCheckpointExpiresAfterADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{})
		h := mustOpen(t, s, key("alice", "1"))
		setSequence(h, engineSubject(1), 5)
		time.Sleep(time.Hour) // checkpoints of an open connection do not expire
		h.Close()
		time.Sleep(day - time.Millisecond)
		next := mustOpen(t, s, key("alice", "1"))
		time.Sleep(time.Millisecond) // inherited in time, but expires before it is used
		wantResumesFrom(t, next, engineSubject(1), 0)
		setSequence(next, engineSubject(2), 6)
		next.Close()
		time.Sleep(day)
		wantResumesFrom(t, mustOpen(t, s, key("alice", "1")), engineSubject(2), 0)
		if st := s.Stats(); st.Keys != 1 || st.Away != 0 || st.Forgotten != 0 {
			t.Fatalf("%+v", st)
		}
	})
}

func TestReconnectDoesNotExtendUnusedCheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{})
		h := mustOpen(t, s, key("alice", "1"))
		setSequence(h, engineSubject(1), 5)
		h.Close()
		for range 10 { // the page reconnects without subscribing to that subject
			time.Sleep(day / 8)
			h := mustOpen(t, s, key("alice", "1"))
			setSequence(h, engineSubject(2), 6)
			h.Close()
		}
		next := mustOpen(t, s, key("alice", "1"))
		wantResumesFrom(t, next, engineSubject(1), 0)
		wantResumesFrom(t, next, engineSubject(2), 6)
	})
}

func TestNewConnectionCopiesFromOpenPredecessor(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{})
	old := mustOpen(t, s, key("alice", "1"))
	setSequence(old, engineSubject(1), 5)
	h := mustOpen(t, s, key("alice", "1"))
	wantResumesFrom(t, h, engineSubject(1), 5)
	setSequence(h, engineSubject(1), 5)
	setSequence(h, engineSubject(1), 8)
	old.Close() // it has had no input since it was superseded
	h.Close()
	next := mustOpen(t, s, key("alice", "1"))
	wantResumesFrom(t, next, engineSubject(1), 8)
	setSequence(next, engineSubject(1), 9)
	if st := s.Stats(); st.Keys != 1 || st.Away != 0 {
		t.Fatalf("%+v", st)
	}
}

func TestConnectionsSharingKeyResumeFromLowerPosition(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{})
	a := mustOpen(t, s, key("alice", "1"))
	setSequence(a, engineSubject(1), 5)
	b := mustOpen(t, s, key("alice", "1")) // a duplicated tab
	wantResumesFrom(t, b, engineSubject(1), 5)
	setSequence(b, engineSubject(1), 9)
	a.Heard()
	setSequence(a, engineSubject(1), 7)
	a.Close()
	b.Close()
	first := mustOpen(t, s, key("alice", "1"))
	wantResumesFrom(t, first, engineSubject(1), 7)
	setSequence(first, engineSubject(1), 100)
	second := mustOpen(t, s, key("alice", "1"))
	wantResumesFrom(t, second, engineSubject(1), 7)
	setSequence(second, engineSubject(1), 100)
	// Both tabs have reconnected.
	first.Heard()
	first.Close()
	second.Close()
	wantResumesFrom(t, mustOpen(t, s, key("alice", "1")), engineSubject(1), 100)
}

func TestServerEndedSubscriptionCanResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{})
		h := mustOpen(t, s, key("alice", "1"))
		h.Leave(engineSubject(1), checkpoint.Checkpoint{Place: streampos.Position{After: 5}})
		h.Leave(engineSubject(1), checkpoint.Checkpoint{Place: streampos.Position{After: 4}})
		wantResumesFrom(t, h, engineSubject(1), 4, 4, 0)
		h.Leave(engineSubject(1), checkpoint.Checkpoint{Place: streampos.Position{After: 5}})
		h.Close()
		h = mustOpen(t, s, key("alice", "1"))
		wantResumesFrom(t, h, engineSubject(1), 5)
		h.Leave(engineSubject(1), checkpoint.Checkpoint{Place: streampos.Position{After: 5}})
		time.Sleep(day)
		wantResumesFrom(t, h, engineSubject(1), 0)
	})
}

func TestMaxKeysEvictsOldestDisconnectedKey(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{MaxKeys: 3})
	for _, name := range []string{"1", "2", "3", "4"} {
		h := mustOpen(t, s, key("user-"+name, name))
		setSequence(h, engineSubject(1), 5)
		h.Close()
	}
	h := mustOpen(t, s, key("user-2", "2"))
	wantResumesFrom(t, h, engineSubject(1), 5)
	h = mustOpen(t, s, key("user-1", "1")) // evicts user-3
	wantResumesFrom(t, h, engineSubject(1), 0)
	h = mustOpen(t, s, key("user-4", "4"))
	wantResumesFrom(t, h, engineSubject(1), 5)
	if st := s.Stats(); st.Keys != 3 || st.Away != 0 || st.Forgotten != 2 {
		t.Fatalf("%+v", st)
	}
	// Keys with an open connection are never evicted.
	if h := s.Open(key("user-5", "5")); h != nil {
		t.Fatal("Open succeeded for a fourth key")
	}
	if st := s.Stats(); st.Keys != 3 || st.Refused != 1 {
		t.Fatalf("%+v", st)
	}
}

func TestStoreRespectsMaxBytes(t *testing.T) {
	t.Parallel()
	const limit = 64 << 10
	s := newStore(t, checkpoint.Options{MaxBytes: limit})
	for i := range 1000 {
		h := mustOpen(t, s, key("alice-"+string(rune('a'+i%26)), strings.Repeat("n", i%90)))
		for c := range 5 {
			setSequence(h, engineSubject(c), uint64(i+1))
		}
		h.Close()
		if st := s.Stats(); st.Bytes > limit {
			t.Fatalf("%+v", st)
		}
	}
	st := s.Stats()
	if st.Forgotten == 0 || st.Keys < 10 {
		t.Fatalf("%+v", st)
	}
	// A single connection cannot exceed the limit either, and keeps its existing checkpoints.
	h := mustOpen(t, s, key("bob", "1"))
	setSequence(h, engineSubject(0), 1)
	for c := range 1000 {
		setSequence(h, engineSubject(c+1), 2)
	}
	if st := s.Stats(); st.Bytes > limit || st.Refused == 0 || st.Keys != 1 {
		t.Fatalf("%+v", st)
	}
	h.Close()
	wantResumesFrom(t, mustOpen(t, s, key("bob", "1")), engineSubject(0), 1)
}

func TestByteCountIsZeroAfterExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{})
		for i := range 50 {
			h := mustOpen(t, s, key("alice", strings.Repeat("n", i)))
			setWithSubscriptions(h, engineSubject(1), 3, 2)
			setSequence(h, engineSubject(2), 4)
			h.Leave(engineSubject(3), checkpoint.Checkpoint{Place: streampos.Position{After: 5, Seen: map[string]uint64{"status.c3.tool": 9}}})
			if i%2 == 0 {
				duplicate := mustOpen(t, s, key("alice", strings.Repeat("n", i)))
				duplicate.Take(engineSubject(1))
				duplicate.Close()
			}
			h.Close()
		}
		time.Sleep(day)
		if st := s.Stats(); st.Keys != 0 || st.Bytes != 0 {
			t.Fatalf("%+v", st)
		}
	})
}

func TestUserCannotEvictOtherUsers(t *testing.T) {
	t.Parallel()
	s := newStore(t, checkpoint.Options{MaxKeys: 100, MaxAwayPerUser: 10})
	h := mustOpen(t, s, key("alice", "1"))
	setSequence(h, engineSubject(1), 5)
	h.Close()
	for i := range 1000 {
		h := mustOpen(t, s, key("mallory", strings.Repeat("n", i%100)))
		setSequence(h, engineSubject(1), 6)
		h.Close()
	}
	if st := s.Stats(); st.Keys != 11 {
		t.Fatalf("%+v", st)
	}
	wantResumesFrom(t, mustOpen(t, s, key("alice", "1")), engineSubject(1), 5)
	wantResumesFrom(t, mustOpen(t, s, key("mallory", strings.Repeat("n", 99))), engineSubject(1), 6)
}

func TestPerUserLimitEvictsOldestKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 8
		s := newStore(t, checkpoint.Options{MaxAwayPerUser: limit})
		for i := range 2 * limit {
			h := mustOpen(t, s, key("alice", fmt.Sprint(i)))
			setSequence(h, engineSubject(1), uint64(i+1))
			h.Close()
			time.Sleep(time.Second)
		}
		if st := s.Stats(); st.Forgotten != limit || st.Away != limit {
			t.Errorf("%+v", st)
		}
		for i := range 2 * limit {
			want := uint64(0)
			if i >= limit {
				want = uint64(i + 1)
			}
			wantResumesFrom(t, mustOpen(t, s, key("alice", fmt.Sprint(i))), engineSubject(1), want)
		}
	})
}

func TestSubjectsListsResumableSubjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{})
		want := func(k checkpoint.Key, subjects ...string) {
			t.Helper()
			got := s.Subjects(k)
			slices.Sort(got)
			if !slices.Equal(got, subjects) {
				t.Errorf("%q, want %q", got, subjects)
			}
		}
		want(key("alice", "1"))
		h := mustOpen(t, s, key("alice", "1"))
		setSequence(h, engineSubject(1), 7)
		setSequence(h, engineSubject(2), 8)
		want(key("alice", "1"), engineSubject(1), engineSubject(2)) // a client may reconnect before the close is noticed
		h.Set(map[string]checkpoint.Checkpoint{engineSubject(2): {}})
		h.Close()
		want(key("alice", "1"), engineSubject(1))
		want(key("bob", "1"))
		want(key("alice", "2"))
		next := mustOpen(t, s, key("alice", "1"))
		want(key("alice", "1"), engineSubject(1))
		wantResumesFrom(t, next, engineSubject(1), 7)
		want(key("alice", "1"), engineSubject(1)) // the subscription is still pending
		next.Close()
		time.Sleep(day)
		want(key("alice", "1"))
	})
}

func TestStoreReportsLowestPositionsOfClosedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStore(t, checkpoint.Options{})
		first, second, connected := mustOpen(t, s, key("alice", "1")), mustOpen(t, s, key("bob", "1")), mustOpen(t, s, key("carol", "1"))
		setSequence(first, engineSubject(1), 7)
		setSequence(first, engineSubject(2), 9)
		setSequence(second, engineSubject(1), 5)
		setSequence(connected, engineSubject(3), 3)
		if got := s.Places(); len(got) != 0 {
			t.Errorf("while all are connected: %v", got)
		}
		first.Close()
		time.Sleep(time.Minute)
		second.Close()
		want := func(want map[string]uint64) {
			t.Helper()
			got := map[string]uint64{}
			for subject, pos := range s.Places() {
				got[subject] = pos.After
			}
			if !maps.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
		}
		want(map[string]uint64{engineSubject(1): 5, engineSubject(2): 9})
		time.Sleep(time.Minute)
		want(map[string]uint64{engineSubject(1): 5})
		time.Sleep(time.Minute)
		want(map[string]uint64{})
	})
}
