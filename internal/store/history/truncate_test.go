package history_test

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestTruncatedAtStreamStart(t *testing.T) {
	t.Parallel()
	nc, st := startStream(t)
	store(t, nc, "status.c1.engine", "status.c2.engine", "status.c1.tool", "status.c2.tool", "status.c1.engine") // 1 to 5
	store(t, nc, "status.c2.engine", "status.c2.engine", "status.c1.tool", "status.c1.info")                     // 6 to 9
	purgeUpTo(t, st, 6)
	fifth, sixth := storedAt(t, st, 9).Add(-time.Hour), storedAt(t, st, 6)
	for _, c := range []struct {
		name      string
		query     history.Query
		want      []uint64
		truncated []uint64
	}{
		{"from nothing", history.Query{}, []uint64{8, 9}, []uint64{6}},
		{"next message retained", history.Query{Place: position(5)}, []uint64{8, 9}, nil},
		{"one is missing", history.Query{Place: position(4)}, []uint64{8, 9}, []uint64{6}},
		{"beyond", history.Query{Place: position(7)}, []uint64{8, 9}, nil},
		{"at the end", history.Query{Place: position(9)}, nil, nil},
		{"nothing new, possibly truncated", history.Query{Conversation: "c3", Place: position(3)}, nil, []uint64{6}},
		{"nothing new", history.Query{Conversation: "c3", Place: position(5)}, nil, nil},
		{"position for some categories", history.Query{Place: position(4, "engine", 5, "tool", 5)}, []uint64{8, 9}, []uint64{6}},
		{"position for all selected categories", history.Query{Categories: []status.Category{"engine", "tool"}, Place: position(0, "engine", 5, "tool", 5)}, []uint64{8}, nil},
		{"position for one selected category", history.Query{Categories: []status.Category{"engine", "tool"}, Place: position(0, "engine", 5)}, []uint64{8}, []uint64{6}},
		{"idle selected category", history.Query{Categories: []status.Category{"tool", "workflow"}, Place: position(4, "tool", 8)}, nil, []uint64{6}},
		{"since then", history.Query{Since: sixth.Add(1)}, []uint64{8, 9}, nil},
		{"since the first that is left", history.Query{Since: sixth}, []uint64{8, 9}, []uint64{6}},
		{"since long before", history.Query{Since: fifth}, []uint64{8, 9}, []uint64{6}},
		{"priority without matches", history.Query{MinPriority: status.PriorityUrgent}, nil, []uint64{6}},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.query.Conversation == "" {
				c.query.Conversation = "c1"
			}
			for _, limit := range []int{1, 200} {
				p := history.NewReader(nc).Replay(c.query)
				got := drain(t, p, limit)
				if !slices.Equal(got.sequences, c.want) || !slices.Equal(got.truncated, c.truncated) {
					t.Errorf("%d at a time: %v, truncated %v; want %v, %v", limit, got.sequences, got.truncated, c.want, c.truncated)
				}
				if again := drain(t, p, limit); len(again.truncated) > 0 {
					t.Errorf("it is reported again: %v", again.truncated)
				}
			}
		})
	}
}

func TestTruncatedWhenStreamIsEmpty(t *testing.T) {
	t.Parallel()
	nc, st := startStream(t)
	store(t, nc, "status.c1.engine", "status.c1.engine", "status.c2.engine")
	last := storedAt(t, st, 3)
	if err := st.Purge(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name      string
		query     history.Query
		truncated []uint64
	}{
		{"from nothing", history.Query{}, []uint64{4}},
		{"one is missing", history.Query{Place: position(2)}, []uint64{4}},
		{"none is missing", history.Query{Place: position(3)}, nil},
		{"since then", history.Query{Since: last.Add(1)}, nil},
	} {
		c.query.Conversation = "c1"
		got := drain(t, history.NewReader(nc).Replay(c.query), 200)
		if len(got.sequences) > 0 || !slices.Equal(got.truncated, c.truncated) || got.upTo != 3 {
			t.Errorf("%s: %+v, want truncated %v", c.name, got, c.truncated)
		}
	}
}

func TestTruncatedByPerSubjectLimit(t *testing.T) {
	t.Parallel()
	nc, st := startStream(t)
	cfg := st.CachedInfo().Config
	cfg.MaxMsgsPerSubject = 3
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.UpdateStream(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	store(t, nc, "status.c1.info")                                                                            // 1 stays: info is not full
	store(t, nc, "status.c1.engine", "status.c1.engine", "status.c1.engine", "status.c1.engine")              // 2 to 5, 2 is dropped
	store(t, nc, "status.c1.tool", "status.c1.engine", "status.c1.tool", "status.c1.tool")                    // 6 to 9, 3 is dropped
	store(t, nc, "status.c1.tool", "status.c1.info", "status.c1.quiet", "status.c1.quiet", "status.c1.quiet") // 10 to 14, 6 is dropped
	fourth, fifth := storedAt(t, st, 4), storedAt(t, st, 5)
	// Left: info 1, 11 · engine 4, 5, 7 · tool 8, 9, 10 · quiet 12, 13, 14.
	for _, c := range []struct {
		name      string
		query     history.Query
		want      []uint64
		truncated []uint64
	}{
		{"all, from nothing", history.Query{}, []uint64{1, 4, 5, 7, 8, 9, 10, 11, 12, 13, 14}, []uint64{4}},
		{"next message retained", history.Query{Categories: []status.Category{"engine"}, Place: position(3)}, []uint64{4, 5, 7}, nil},
		{"one is missing", history.Query{Categories: []status.Category{"engine"}, Place: position(2)}, []uint64{4, 5, 7}, []uint64{4}},
		{"oldest message already seen", history.Query{Categories: []status.Category{"engine"}, Place: position(4)}, []uint64{5, 7}, nil},
		{"other category truncated", history.Query{Categories: []status.Category{"engine", "tool"}, Place: position(5)}, []uint64{7, 8, 9, 10}, []uint64{8}},
		{"category position covers the gap", history.Query{Categories: []status.Category{"engine", "tool"}, Place: position(5, "tool", 8)}, []uint64{7, 9, 10}, nil},
		{"not full", history.Query{Categories: []status.Category{"info"}}, []uint64{1, 11}, nil},
		{"full, everything seen", history.Query{Categories: []status.Category{"engine"}, Place: position(7)}, nil, nil},
		{"since the oldest that is left", history.Query{Categories: []status.Category{"engine"}, Since: fourth}, []uint64{4, 5, 7}, []uint64{4}},
		{"since one that is left", history.Query{Categories: []status.Category{"engine"}, Since: fifth}, []uint64{5, 7}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.query.Conversation = "c1"
			p := history.NewReader(nc).Replay(c.query)
			got := drain(t, p, 200)
			if !slices.Equal(got.sequences, c.want) || !slices.Equal(got.truncated, c.truncated) {
				t.Errorf("%v, truncated %v; want %v, %v", got.sequences, got.truncated, c.want, c.truncated)
			}
			if again := drain(t, p, 200); len(again.truncated) > 0 || len(again.sequences) > 0 {
				t.Errorf("again: %+v", again)
			}
		})
	}
}

// Retention continues during a replay. Only messages dropped before the replay reaches them are
// reported.
func TestTruncatedDuringReplay(t *testing.T) {
	t.Parallel()
	nc, st := startStream(t)
	for range 10 {
		store(t, nc, "status.c1.engine")
	}
	p := history.NewReader(nc).Replay(history.Query{Conversation: "c1"})
	next := func(want []uint64, truncated uint64, done bool) {
		t.Helper()
		b, err := p.Next(t.Context(), 3)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(sequences(b.Messages), want) || b.Truncated != truncated || b.Done != done {
			t.Errorf("got %v, truncated %d, done %v; want %v, %d, %v", sequences(b.Messages), b.Truncated, b.Done, want, truncated, done)
		}
	}
	next([]uint64{1, 2, 3}, 0, false)
	purgeUpTo(t, st, 4)
	next([]uint64{4, 5, 6}, 0, false)
	purgeUpTo(t, st, 9)
	next([]uint64{9, 10}, 9, true)
	next(nil, 0, true)
	// All remaining messages are dropped before the replay reaches them.
	for range 10 {
		store(t, nc, "status.c1.engine")
	}
	next([]uint64{11, 12, 13}, 0, false)
	if err := st.Purge(t.Context()); err != nil {
		t.Fatal(err)
	}
	next(nil, 21, false)
	next(nil, 0, true)
}

func TestTruncatedByAgeAndBySize(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		limit func(*jetstream.StreamConfig)
	}{
		{"age", func(cfg *jetstream.StreamConfig) {
			cfg.MaxAge, cfg.Duplicates = 100*time.Millisecond, 100*time.Millisecond
		}},
		{"size", func(cfg *jetstream.StreamConfig) { cfg.MaxBytes = 1000; cfg.Discard = jetstream.DiscardOld }},
	} {
		t.Run(c.name, func(t *testing.T) {
			nc, st := startStream(t)
			cfg := st.CachedInfo().Config
			c.limit(&cfg)
			js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := js.UpdateStream(t.Context(), cfg); err != nil {
				t.Fatal(err)
			}
			var first uint64
			for deadline := time.Now().Add(20 * time.Second); first < 5; {
				store(t, nc, "status.c1.engine", "status.c2.engine")
				info, err := st.Info(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				first = info.State.FirstSeq
				if time.Now().After(deadline) {
					t.Fatal("retention drops nothing")
				}
			}
			p := history.NewReader(nc).Replay(history.Query{Conversation: "c1", Place: position(2)})
			got := drain(t, p, 200)
			// Messages keep expiring during the read, so truncation may be reported again.
			if len(got.truncated) == 0 || got.truncated[0] < first || !slices.IsSorted(got.truncated) || c.name == "size" && len(got.truncated) > 1 {
				t.Fatalf("truncated %v, the stream began at %d before", got.truncated, first)
			}
			for _, seq := range got.sequences {
				if seq < got.truncated[0] {
					t.Errorf("got status %d, below the truncation at %d", seq, got.truncated[0])
				}
			}
		})
	}
}

func storedAt(t *testing.T, st jetstream.Stream, seq uint64) time.Time {
	t.Helper()
	m, err := st.GetMsg(t.Context(), seq)
	if err != nil {
		t.Fatal(err)
	}
	return m.Time
}

// A message that was read counts even if it has been dropped since. Timing decides which of the
// two is older, so this is tested directly.
func TestOlderReturnsLowerNonzeroSequence(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ a, b, want uint64 }{{0, 0, 0}, {0, 4, 4}, {4, 0, 4}, {3, 4, 3}, {4, 3, 3}, {4, 4, 4}} {
		if got := history.Older(history.Message{Sequence: c.a}, history.Message{Sequence: c.b}); got.Sequence != c.want {
			t.Errorf("of %d and %d: %d, want %d", c.a, c.b, got.Sequence, c.want)
		}
	}
}
