//go:build integration

package fanout_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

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
