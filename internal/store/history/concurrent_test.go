//go:build integration

package history_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

var testCategories = []status.Category{"engine", "tool", "info", "quiet"}

// randomQuery returns a query for a random conversation and position.
func randomQuery(rng *rand.Rand, conversations int, last uint64) history.Query {
	q := history.Query{Conversation: status.ConversationID(fmt.Sprint("c", rng.IntN(conversations)))}
	q.Place = streampos.Position{After: rng.Uint64N(last + 1), Seen: map[string]uint64{}}
	for _, c := range testCategories {
		if rng.IntN(3) == 0 {
			q.Categories = append(q.Categories, c)
		}
		if rng.IntN(4) == 0 {
			q.Place.Seen[status.Subject(q.Conversation, c)] = rng.Uint64N(last + 1)
		}
	}
	if rng.IntN(5) == 0 {
		q.MinPriority = status.PriorityHigh
	}
	return q
}

func randomStatus(rng *rand.Rand, conversations int) *nats.Msg {
	m := nats.NewMsg(fmt.Sprintf("status.c%d.%s", rng.IntN(conversations), testCategories[rng.IntN(len(testCategories))]))
	m.Data = make([]byte, rng.IntN(300))
	if rng.IntN(3) == 0 {
		m.Header.Set(status.HeaderPriority, string(status.PriorityUrgent))
	}
	return m
}

// Concurrent shared replays must return exactly what each returns without sharing.
func TestSharedReplaysMatchUnsharedReplays(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name       string
		perSubject int64
		maxMsgs    int64
	}{
		{"no limits", 0, 0},
		{"a limit per subject", 20, 0},
		{"a limit of the stream", 0, 1500},
		{"both", 60, 1500},
	} {
		t.Run(c.name, func(t *testing.T) { testConcurrentReplays(t, c.perSubject, c.maxMsgs) })
	}
}

func testConcurrentReplays(t *testing.T, perSubject, maxMsgs int64) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	nc, server := startServerWith(t, true)
	st := addStream(t, nc)
	setLimits(t, nc, st, perSubject, maxMsgs)
	const conversations, n = 12, 2500
	for range n {
		if err := nc.PublishMsg(randomStatus(rng, conversations)); err != nil {
			t.Fatal(err)
		}
	}
	nc.FlushTimeout(testkit.WaitLimit)
	last := store(t, nc, "status.c0.engine")
	for range 300 { // retention may already have removed it
		_ = st.DeleteMsg(t.Context(), 1+rng.Uint64N(last))
	}
	if err := st.Purge(t.Context(), jetstream.WithPurgeSubject("status.c5.*")); err != nil {
		t.Fatal(err)
	}
	if err := st.Purge(t.Context(), jetstream.WithPurgeSubject("status.c6.tool"), jetstream.WithPurgeSequence(last/2)); err != nil {
		t.Fatal(err)
	}
	unshared := history.NewReader(connectTo(t, server))
	unshared.DisableSharing()
	shared := history.NewReader(connectTo(t, server), connectTo(t, server))
	shared.ForceSharing()
	adaptive := history.NewReader(connectTo(t, server), connectTo(t, server))
	bySubject := history.NewReader(connectTo(t, server))
	bySubject.ReadBySubject()
	var done sync.WaitGroup
	for range 60 {
		q, size := randomQuery(rng, conversations, last), 1+rng.IntN(200)
		done.Go(func() {
			want := drain(t, unshared.Replay(q), size)
			for _, r := range []*history.Reader{shared, adaptive, bySubject} {
				got := drain(t, r.Replay(q), size)
				if !slices.Equal(got.sequences, want.sequences) || !slices.Equal(got.truncated, want.truncated) || got.upTo != want.upTo {
					t.Errorf("%+v, %d at a time:\n got %+v\nwant %+v", q, size, got, want)
				}
			}
		})
	}
	done.Wait()
}

func setLimits(t *testing.T, nc *nats.Conn, st jetstream.Stream, perSubject, maxMsgs int64) {
	t.Helper()
	js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
	if err != nil {
		t.Fatal(err)
	}
	cfg := st.CachedInfo().Config
	cfg.MaxMsgsPerSubject, cfg.MaxMsgs, cfg.Discard = perSubject, maxMsgs, jetstream.DiscardOld
	if _, err := js.UpdateStream(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
}

// While statuses are added and dropped, every stored status must be returned in order or
// reported as truncated.
func TestSharedReplaysMissNothingDuringWritesAndRetention(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name       string
		perSubject int64
		maxMsgs    int64
		age        time.Duration
	}{
		{"it grows", 0, 0, 0},
		{"a limit per subject", 120, 0, 0},
		{"a limit of the stream", 0, 900, 0},
		{"both", 100, 900, 0},
		{"a limit of age", 0, 0, 400 * time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			nc, server := startServerWith(t, true)
			st := addStream(t, nc)
			if c.age > 0 {
				cfg := st.CachedInfo().Config
				cfg.MaxAge, cfg.Duplicates = c.age, c.age
				js, err := jetstream.New(nc, jetstream.WithDefaultTimeout(testkit.WaitLimit))
				if err != nil {
					t.Fatal(err)
				}
				if _, err := js.UpdateStream(t.Context(), cfg); err != nil {
					t.Fatal(err)
				}
			} else {
				setLimits(t, nc, st, c.perSubject, c.maxMsgs)
			}
			testConcurrentReplaysDuringWrites(t, nc, connectTo(t, server), connectTo(t, server))
		})
	}
}

func testConcurrentReplaysDuringWrites(t *testing.T, nc *nats.Conn, conns ...*nats.Conn) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 2))
	const conversations = 2
	// This is the only publisher, so the nth status has sequence n.
	var mu sync.Mutex
	var stored []string
	next := func() *nats.Msg {
		m := randomStatus(rng, conversations)
		mu.Lock()
		defer mu.Unlock()
		stored = append(stored, m.Subject)
		return m
	}
	for range 1199 {
		if err := nc.PublishMsg(next()); err != nil {
			t.Fatal(err)
		}
	}
	storeMsg(t, nc, next()) // also waits for the earlier ones
	r := history.NewReader(conns...)
	r.ForceSharing()
	r.SetSegmentLimits(32<<20, 300*time.Millisecond)
	stop := make(chan struct{})
	var live, done sync.WaitGroup
	live.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				storeMsg(t, nc, next())
			}
		}
	})
	for i := range 16 {
		rng := rand.New(rand.NewPCG(seed, uint64(i)+3))
		done.Go(func() {
			for range 5 {
				// Use one category, because Truncated is the minimum over all categories.
				q := history.Query{
					Conversation: status.ConversationID(fmt.Sprint("c", rng.IntN(conversations))),
					Categories:   testCategories[rng.IntN(len(testCategories)):][:1],
				}
				mu.Lock()
				q.Place.After = uint64(len(stored)) - 1 - rng.Uint64N(1200)
				mu.Unlock()
				subject := status.Subject(q.Conversation, q.Categories[0])
				p, size := r.Replay(q), 1+rng.IntN(60)
				for {
					at := p.PositionOf(subject)
					b, err := p.Next(t.Context(), size)
					if err != nil {
						t.Error(err)
						return
					}
					mu.Lock()
					missing := firstUnreported(stored, subject, at, b)
					mu.Unlock()
					if missing != 0 {
						t.Errorf("after %d: status %d is not in %v up to %d, and not reported, truncated %d", at, missing, sequences(b.Messages), b.UpTo, b.Truncated)
						return
					}
					if b.Done {
						break
					}
				}
			}
		})
	}
	done.Wait()
	close(stop)
	live.Wait()
}

// firstUnreported returns the first sequence of the subject after at that is wrongly missing
// from the batch, or 0. Statuses before the batch's first message may be reported as truncated
// instead.
func firstUnreported(stored []string, subject string, at uint64, b history.Batch) uint64 {
	messages := b.Messages
	for seq := at + 1; seq <= b.UpTo && seq <= uint64(len(stored)); seq++ {
		for len(messages) > 0 && messages[0].Sequence < seq {
			return messages[0].Sequence // out of order or duplicated
		}
		switch {
		case stored[seq-1] != subject:
		case len(messages) > 0 && messages[0].Sequence == seq:
			messages = messages[1:]
		case b.Truncated == 0 || len(messages) < len(b.Messages):
			return seq
		}
	}
	return 0
}
