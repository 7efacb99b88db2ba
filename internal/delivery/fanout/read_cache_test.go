package fanout_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/fanout/historyadapter"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
)

// readAll reads all batches of a query.
func readAll(t testing.TB, r *history.Reader, q history.Query) (all history.Batch) {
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
	cached.UseCache(historyadapter.Cache{Fanout: r.fanout})
	return stream, cached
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
