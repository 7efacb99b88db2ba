//go:build integration

package fanout_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestLiveStatusesAreBufferedDuringReplay(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		opts fanout.Options
		live int
		fit  bool // the live statuses fit in the buffer and are not reread
	}{
		{"they fit", fanout.Options{}, 50, true},
		{"too many", fanout.Options{MaxHeld: 10}, 50, false},
		{"too large", fanout.Options{MaxHeldBytes: 100}, 50, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newFixture(t, c.opts)
			for i := range 20 {
				r.store("c1", "engine", fmt.Sprint(i+1))
			}
			plain := newCollector()
			r.subscribe("status.c1.engine", "", plain)
			g := newPacedCollector()
			s := r.subscribeAfter("status.c1.engine", g, streampos.Position{After: 5})
			<-g.waiting
			for i := range c.live {
				r.store("c1", "engine", fmt.Sprint(21+i))
			}
			plain.waitFor(t, c.live) // other subscribers are not delayed
			if len(g.seqs) != 0 {
				t.Fatalf("got %v before the receiver was ready", g.seqs)
			}
			close(g.proceed)
			r.waitLive(s)
			r.store("c1", "engine", "and on")
			if got := g.waitFor(t, 15+c.live+1); !slices.Equal(got, sequenceRange(6, uint64(21+c.live))) {
				t.Fatalf("got %v", got)
			}
			if n := int(r.fanout.Stats().Replayed); (n < 15+c.live) != c.fit {
				t.Errorf("%d statuses were read from the stream", n)
			}
		})
	}
}

func TestReplayRetriesAfterTransientFailure(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{})
	for i := range 20 {
		r.store("c1", "engine", fmt.Sprint(i+1))
	}
	g := newPacedCollector()
	s := r.subscribeAfter("status.c1.engine", g, streampos.Position{After: 1})
	g.proceed <- nil
	g.proceed <- nil
	g.waitFor(t, replayPageSize)
	r.stream.setReadErr(errors.New("the stream is away"))
	close(g.proceed)
	testkit.Eventually(t, "a second try", func() bool { return r.stream.replayCount() >= 3 })
	r.stream.setReadErr(nil)
	r.waitLive(s)
	if got := g.waitFor(t, 19); !slices.Equal(got, sequenceRange(2, 20)) {
		t.Fatalf("got %v", got)
	}
}

func TestConcurrentResumesDeliverExactlyOnce(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{MaxHeld: 20})
	r.stream.pageSize = 50
	const before, during, after = 100, 200, 20
	for i := range before {
		r.store("c1", []string{"engine", "tool", "info"}[i%3], fmt.Sprint(i))
	}
	var all []*collector
	var subs []*fanout.Subscription
	var storing sync.WaitGroup
	storing.Go(func() {
		for i := range during {
			r.store("c1", []string{"engine", "tool", "info"}[i%3], fmt.Sprint(i))
		}
	})
	for i := range 50 {
		c := newCollector()
		all = append(all, c)
		subs = append(subs, r.subscribeAfter("status.c1.*", c, streampos.Position{After: uint64(i)}))
	}
	storing.Wait()
	for _, s := range subs {
		r.waitLive(s)
	}
	for i := range after {
		r.store("c1", []string{"engine", "tool", "info"}[i%3], fmt.Sprint(i))
	}
	for i, c := range all {
		got := c.waitFor(t, before+during+after-i)
		if want := sequenceRange(uint64(i+1), before+during+after); !slices.Equal(got, want) {
			t.Fatalf("subscriber resuming after %d got %v", i, got)
		}
	}
	testkit.Eventually(t, "the position reaches the last status", func() bool {
		p, _ := r.fanout.Place(subs[0])
		return len(p.Seen) > 0 && slices.Max(slices.Collect(maps.Values(p.Seen))) == before+during+after
	})
	p, ok := r.fanout.Place(subs[0])
	for _, s := range subs {
		if q, qok := r.fanout.Place(s); !ok || !qok || q.After != p.After || !maps.Equal(p.Seen, q.Seen) {
			t.Fatalf("positions differ: %v, %v", p, q)
		}
	}
}
