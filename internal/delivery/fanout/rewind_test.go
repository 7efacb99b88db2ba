package fanout_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/fanout/historyadapter"
	"github.com/statuswire/statuswire/internal/delivery/recovery"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/store/streams"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// useSearches lets subscriptions rewind. It returns the reader of their searches, and its connection.
func (r *fixture) useSearches() (*history.Reader, *nats.Conn) {
	nc := r.newReadConn()
	reader := history.NewReader(nc)
	reader.UseCache(historyadapter.Cache{Fanout: r.fanout})
	r.stream.StreamReader = historyadapter.StreamReader{ReplayReader: reader}
	return reader, nc
}

// openPage subscribes to c1 with a rewind, and leaves when it has caught up.
func (r *fixture) openPage(rewind recovery.Rewind) (page *collector, hasOlder bool) {
	r.t.Helper()
	page = newCollector()
	s, err := r.fanout.SubscribeRewound(r.t.Context(), "status.c1.*", "1", page, nil, rewind)
	testkit.Must(r.t, err)
	defer r.fanout.Unsubscribe(s)
	testkit.Must(r.t, s.Settle(r.t.Context()))
	return page, s.HasOlder()
}

func sequencesOf(b history.Batch) (sequences []uint64) {
	for _, m := range b.Messages {
		sequences = append(sequences, m.Sequence)
	}
	return sequences
}

func TestReloadDoesNotReadTheStream(t *testing.T) {
	t.Parallel()
	for _, stored := range []int{0, 12, 20, 300} {
		r := newFixture(t, keepIdleOptions())
		reader, nc := r.useSearches()
		r.store("c2", "engine", "other")
		for i := range stored {
			r.store("c1", []string{"engine", "tool", "info"}[i%3], fmt.Sprint(i))
		}
		first, hasOlder := r.openPage(recovery.Rewind{Statuses: 20})
		if len(first.sequences()) != min(stored, 20) || hasOlder != (stored > 20) {
			t.Fatalf("%d stored: got %v, older %t", stored, first.sequences(), hasOlder)
		}

		requests := nc.Stats().OutMsgs
		replays := r.stream.replayCount()
		second, stillHasOlder := r.openPage(recovery.Rewind{Statuses: 20})
		if !slices.Equal(second.sequences(), first.sequences()) || stillHasOlder != hasOlder {
			t.Errorf("%d stored: the reload got %v, older %t", stored, second.sequences(), stillHasOlder)
		}
		for i, m := range second.all {
			if want := first.all[i]; m.Header.String() != want.Header.String() || string(m.Data) != string(want.Data) {
				t.Errorf("the reload got %q %s, want %q %s", m.Header, m.Data, want.Header, want.Data)
			}
		}
		if nc.Stats().OutMsgs != requests || r.stream.replayCount() != replays {
			t.Errorf("%d stored: the reload has read the stream", stored)
		}

		// A request must include what was just stored, so it asks for each subject's last sequence.
		received := nc.Stats().InMsgs
		b := readAll(t, reader, history.Query{Conversation: "c1", Last: 20})
		if got := nc.Stats().InMsgs - received; !slices.Equal(sequencesOf(b), first.sequences()) || got > 8 {
			t.Errorf("%d stored: a request got %v, and read %d messages", stored, sequencesOf(b), got)
		}
	}
}

func TestHistoryIsTheSameWithAndWithoutTheCache(t *testing.T) {
	t.Parallel()
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			random := rand.New(rand.NewPCG(seed, 122))
			opts := fanout.Options{Keep: never, CheckEvery: never, MaxTail: []int{8, 40, 1000}[seed%3]}
			retention := streams.Retention{MaxAge: time.Hour, MaxBytes: 1 << 20, MaxPerSubject: []int64{25, 1000}[seed%2]}
			r := newFixtureWithRetention(t, opts, retention)
			cached, _ := r.useSearches()
			plain := history.NewReader(r.newReadConn())
			var published []*nats.Msg
			for step := range 40 {
				for range random.IntN(12) + 30*max(0, 1-step) {
					published = append(published, r.storeRandom(random))
				}
				r.waitTopicCurrent("status.c1.*")
				q := history.Query{Conversation: "c1", Last: 1 + random.IntN(60), WithoutDeltas: random.IntN(3) == 0}
				if random.IntN(3) == 0 {
					q.Categories = []status.Category{"tool", "info"}[:1+random.IntN(2)]
				}
				r.comparePage(plain, q, published)
				if random.IntN(2) == 0 {
					q.Before = 1 + random.Uint64N(uint64(len(published)))
				}
				got := readAll(t, cached, q)
				want := readAll(t, plain, q)
				if !slices.Equal(sequencesOf(got), sequencesOf(want)) || got.Truncated != want.Truncated || got.UpTo != want.UpTo {
					t.Fatalf("%+v: got %v, truncated %d; want %v, truncated %d", q, sequencesOf(got), got.Truncated, sequencesOf(want), want.Truncated)
				}
			}
			if r.fanout.Stats().Recalled == 0 {
				t.Error("nothing was served from the cache")
			}
		})
	}
}

// storeRandom stores a status or a delta, mostly in c1.
func (r *fixture) storeRandom(random *rand.Rand) *nats.Msg {
	r.t.Helper()
	conversation := []string{"c1", "c1", "c1", "c2"}[random.IntN(4)]
	category := []string{"engine", "engine", "engine", "tool", "info"}[random.IntN(5)]
	m := nats.NewMsg("ingest." + conversation + "." + category)
	m.Data = []byte(`{"text":"x"}`)
	if random.IntN(3) == 0 {
		m.Header.Set(status.HeaderRun, status.RunHeaderDelta)
	}
	_, err := r.ingest.RequestMsg(m, testkit.WaitLimit)
	testkit.Must(r.t, err)
	return m
}

// comparePage checks that a page with the query's rewind shows what the stream has, and is told of a
// status that retention has removed in between. The sequence of published[i] is i+1.
func (r *fixture) comparePage(plain *history.Reader, q history.Query, published []*nats.Msg) {
	r.t.Helper()
	page, hasOlder := r.openPage(recovery.Rewind{Statuses: q.Last, Categories: q.Categories, WithoutDeltas: q.WithoutDeltas})
	var got []uint64
	isTruncated := false
	for _, m := range page.all {
		isTruncated = isTruncated || m.Header.Get(status.HeaderTruncated) != ""
		if _, category, _ := status.ParseSubject(m.Subject); q.Categories == nil || slices.Contains(q.Categories, category) {
			got = append(got, m.Sequence)
		}
	}
	q.IgnoreEarlierLoss = true
	want := readAll(r.t, plain, q)
	q.Last++
	wantOlder := len(readAll(r.t, plain, q).Messages) == q.Last
	if !slices.Equal(got, sequencesOf(want)) || hasOlder != wantOlder {
		r.t.Fatalf("%+v: the page got %v, older %t; want %v, older %t", q, got, hasOlder, sequencesOf(want), wantOlder)
	}
	if isTruncated && want.Truncated == 0 && q.Categories == nil {
		r.t.Fatalf("%+v: the page was told of a gap", q)
	}
	if isTruncated || len(got) == 0 {
		return
	}
	for seq := got[0]; seq <= uint64(len(published)); seq++ {
		m := published[seq-1]
		category, isOwn := strings.CutPrefix(m.Subject, "ingest.c1.")
		isWanted := q.Categories == nil || slices.Contains(q.Categories, status.Category(category))
		isOmitted := q.WithoutDeltas && m.Header.Get(status.HeaderRun) != ""
		if isOwn && isWanted && !isOmitted && !slices.Contains(got, seq) {
			r.t.Fatalf("%+v: the page got %v, and was not told that %d is missing", q, got, seq)
		}
	}
}

func TestCachedHistoryLacksWhatWasRemoved(t *testing.T) {
	t.Parallel()
	removals := map[string]func(*fixture, *atomic.Pointer[cutoff.Cutoff]){
		"a purge": func(r *fixture, _ *atomic.Pointer[cutoff.Cutoff]) {
			r.purgeBelow(4)
			testkit.Eventually(t, "the cache is empty", func() bool { return r.fanout.Stats().Tail.Statuses == 0 })
		},
		"a deletion whose purge is pending": func(_ *fixture, limit *atomic.Pointer[cutoff.Cutoff]) {
			limit.Store(&cutoff.Cutoff{Statuses: 3, Time: time.Now()})
		},
	}
	for name, remove := range removals {
		var limit atomic.Pointer[cutoff.Cutoff]
		limit.Store(&cutoff.Cutoff{})
		cutoffs := func(status.ConversationID) cutoff.Cutoff { return *limit.Load() }
		r := newFixture(t, keepIdleOptions())
		r.fanout.UseCutoffs(cutoffs)
		reader, _ := r.useSearches()
		reader.UseCutoffs(cutoffs)
		for range 5 {
			r.store("c1", "engine", "x")
		}
		r.openPage(recovery.Rewind{Statuses: 10})
		remove(r, &limit)
		for range 2 {
			if page, hasOlder := r.openPage(recovery.Rewind{Statuses: 10}); !slices.Equal(page.sequences(), []uint64{4, 5}) || hasOlder {
				t.Errorf("after %s, a page got %v, older %t", name, page.sequences(), hasOlder)
			}
			if got := sequencesOf(readAll(t, reader, history.Query{Conversation: "c1", Last: 10})); !slices.Equal(got, []uint64{4, 5}) {
				t.Errorf("after %s, a request got %v", name, got)
			}
		}
	}
}

// A status in a history may have been stored after its reader lost access.
func TestHistoryWaitsForAccessData(t *testing.T) {
	t.Parallel()
	var passes, waiting atomic.Int32
	passes.Store(1) // the node is partitioned just after the search has begun
	accessReady := make(chan struct{})
	r := newFixture(t, fanout.Options{Await: func(ctx context.Context) error {
		if passes.Add(-1) >= 0 {
			return nil
		}
		if ctx.Err() == nil {
			waiting.Add(1)
		}
		select {
		case <-accessReady:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}})
	r.useSearches()
	r.store("c1", "engine", "x")
	page := newCollector()
	_, err := r.fanout.SubscribeRewound(t.Context(), "status.c1.*", "1", page, nil, recovery.Rewind{Statuses: 10})
	testkit.Must(t, err)
	testkit.Eventually(t, "the history is waiting", func() bool { return waiting.Load() > 0 })
	resumed := newCollector()
	r.subscribeAfter("status.c1.*", resumed, streampos.Position{Epoch: r.epoch()})
	if len(page.sequences())+len(resumed.sequences()) != 0 {
		t.Errorf("delivered too early: history %v, resumed %v", page.sequences(), resumed.sequences())
	}
	close(accessReady)
	page.waitFor(t, 1)
	resumed.waitFor(t, 1)
}
