package fanout_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/fanout/historyadapter"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// readAll reads all batches of a query.
func readAll(t *testing.T, r *history.Reader, q history.Query) (all history.Batch) {
	t.Helper()
	replay := r.Replay(q)
	for {
		b, err := replay.Next(t.Context(), history.MaxBatch)
		if err != nil {
			t.Fatalf("%+v: %v", q, err)
		}
		b.Messages = append(all.Messages, b.Messages...)
		if b.Truncated == 0 {
			b.Truncated = all.Truncated
		}
		all = b
		if b.Done {
			return all
		}
	}
}

// readers returns two readers of the same stream. The second one uses the replay cache.
func (r *fixture) readers() (stream, cached *history.Reader) {
	stream, cached = history.NewReader(r.newReadConn()), history.NewReader(r.newReadConn())
	cached.UseRecent(historyadapter.Recent(r.fanout))
	return stream, cached
}

func TestCachedHistoryMatchesStream(t *testing.T) {
	t.Parallel()
	for name, topics := range map[string][]string{"a wildcard": {"status.c1.*"}, "categories": {"status.c1.engine", "status.c1.tool"}} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, keepIdleOptions())
			stream, cached := r.readers()
			categories := []status.Category{"engine", "tool", "info"}
			store := func(i int) {
				m := nats.NewMsg("ingest.c1." + string(categories[i%3]))
				m.Data = fmt.Appendf(nil, `{"text":"%d"}`, i)
				m.Header.Set("Own-Header", "a: b")
				m.Header.Add("Own-Header", fmt.Sprint(i))
				m.Header.Set(status.HeaderPriority, []string{"low", "high"}[i%2])
				if _, err := r.ingest.RequestMsg(m, testkit.WaitLimit); err != nil {
					t.Fatal(err)
				}
				r.store("c2", "engine", "of others")
			}
			for i := range 10 {
				store(i)
			}
			for _, topic := range topics {
				r.openIdleTopic(topic)
			}
			for i := range 40 {
				store(i)
			}
			for _, topic := range topics {
				r.waitTopicCurrent(topic)
			}
			random := rand.New(rand.NewPCG(1, 1))
			for range 200 {
				q := history.Query{Conversation: "c1", Place: streampos.Position{After: 15 + random.Uint64N(90), Seen: map[string]uint64{}}}
				if random.IntN(4) > 0 {
					q.Place.Epoch = r.epoch()
				}
				for _, c := range categories {
					if random.IntN(3) == 0 {
						q.Categories = append(q.Categories, c)
					}
					if random.IntN(3) == 0 {
						q.Place.Seen[status.Subject("c1", c)] = min(100, q.Place.After+random.Uint64N(30))
					}
				}
				q.Place.After = min(q.Place.After, 100)
				if random.IntN(4) == 0 {
					q.MinPriority = status.PriorityHigh
				}
				got, want := readAll(t, cached, q), readAll(t, stream, q)
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("%+v:\n%+v\nthe stream has\n%+v", q, got, want)
				}
			}
			if got := r.fanout.Stats(); got.Recalled < 100 {
				t.Errorf("only %d statuses came from the cache", got.Recalled)
			}
		})
	}
}

func TestHistoryBypassesIncompleteCache(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{Keep: never, CheckEvery: never})
	_, cached := r.readers()
	existing := newCollector()
	r.subscribe("status.c1.*", "", existing)
	r.dropLive("status.c1.*", func() { r.store("c1", "engine", "lost") })
	r.store("c1", "tool", "came")
	existing.waitFor(t, 1)
	before := r.fanout.Stats().Recalled
	b := readAll(t, cached, history.Query{Conversation: "c1", Place: streampos.Position{Epoch: r.epoch()}})
	if len(b.Messages) != 2 || b.UpTo != 2 {
		t.Errorf("got %+v", b)
	}
	if r.fanout.Stats().Recalled != before {
		t.Error("served from the cache")
	}
	if all, ok := r.fanout.Recall("status.c2.*", streampos.Position{}, nil); ok {
		t.Errorf("cache hit for a subject without a topic: %v", all)
	}
	r = newFixture(t, fanout.Options{TailBytes: -1})
	r.subscribe("status.c1.*", "", newCollector())
	if all, ok := r.fanout.Recall("status.c1.*", streampos.Position{Epoch: r.epoch()}, nil); ok {
		t.Errorf("cache hit with the cache disabled: %v", all)
	}
}

func TestCachedHistoryRejectsPositionAheadOfStream(t *testing.T) {
	t.Parallel()
	r := newFixture(t, keepIdleOptions())
	_, cached := r.readers()
	r.openIdleTopic("status.c1.*")
	r.store("c1", "engine", "1")
	r.waitTopicCurrent("status.c1.*")
	for _, pos := range []streampos.Position{{After: 7}, {Epoch: r.epoch(), Seen: map[string]uint64{"status.c1.engine": 7}}, {Epoch: "another"}} {
		if _, err := cached.Replay(history.Query{Conversation: "c1", Place: pos}).Next(t.Context(), 10); err == nil {
			t.Errorf("position %+v was accepted", pos)
		}
	}
}
