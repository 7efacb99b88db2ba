package topic_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout/topic"
	"github.com/statuswire/statuswire/internal/delivery/filter"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// filterFixture is a topic with one subscriber that has a filter.
type filterFixture struct {
	filter filter.Filter
	topic  *topic.Topic
	sub    *topic.Subscription
	seq    uint64
	behind atomic.Bool

	mu        sync.Mutex // guards the fields below
	got       []uint64
	positions []streampos.Position // position of each status in got
}

func newFilterFixture(t *testing.T, f filter.Filter) *filterFixture {
	r := &filterFixture{filter: f, topic: (&topic.Shared{Context: t.Context()}).NewTopic("status.c1.*", false, stubUpstream{})}
	r.topic.Start(topic.InitialState{})
	r.sub = topic.NewSubscription("status.c1.*", "", "1", r)
	r.topic.Add(r.sub)
	return r
}

func (r *filterFixture) Filter() filter.Filter             { return r.filter }
func (r *filterFixture) HasRoom() bool                     { return !r.behind.Load() }
func (r *filterFixture) Ready(context.Context) error       { return nil }
func (r *filterFixture) User() status.UserID               { return "alice" }
func (r *filterFixture) Scope() *runscope.Scope            { return nil }
func (r *filterFixture) Skip(*topic.Message)               {}
func (r *filterFixture) Ended(*topic.Subscription, string) {}
func (r *filterFixture) Deleted(uint64)                    {}

func (r *filterFixture) Deliver(m *topic.Message, _ *topic.Subscription) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.got, r.positions = append(r.got, m.Sequence), append(r.positions, m.Place())
}

// next creates the next status. The optional last argument is the value of status.HeaderRun.
func (r *filterFixture) next(category, priority string, run ...string) *topic.Message {
	r.seq++
	return newMessage(&nats.Msg{Subject: "status.c1." + category, Header: nats.Header{
		"Nats-Sequence": {fmt.Sprint(r.seq)}, status.HeaderPriority: {priority}, status.HeaderRun: run,
	}})
}

func (r *filterFixture) publish(category, priority string, run ...string) {
	r.topic.Receive(r.next(category, priority, run...))
}

func (r *filterFixture) expect(t *testing.T, want ...uint64) {
	t.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.got, want) {
		t.Fatalf("got %v, want %v", r.got, want)
	}
}

func TestConflationKeepsNewestAndSendsErrorsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFilterFixture(t, filter.Filter{MinPriority: status.PriorityNormal, Conflate: time.Second})
		r.publish("engine", "")     // 1: starts an interval
		r.publish("engine", "")     // 2: replaced
		r.publish("tool", "")       // 3: replaced by the urgent one
		r.publish("engine", "high") // 4
		r.publish("engine", "low")  // 5: skipped
		r.publish("error", "")      // 6
		r.publish("tool", "urgent") // 7
		r.expect(t, 1, 6, 7)
		if p, _ := r.sub.Place(); p.At("status.c1.engine") >= 4 {
			t.Errorf("the position %+v is past a status that is still held", p)
		}
		time.Sleep(time.Second)
		r.expect(t, 1, 6, 7, 4)
		if p, _ := r.sub.Place(); p.At("status.c1.engine") != 5 {
			t.Errorf("the position %+v would fetch skipped statuses", p)
		}
		r.publish("engine", "")
		r.sub.SetFilter(filter.Filter{})
		r.publish("engine", "low")
		r.expect(t, 1, 6, 7, 4, 8, 9)
	})
}

func TestConflationSendsFirstStatusOfBatchImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFilterFixture(t, filter.Filter{Conflate: time.Second})
		r.topic.Receive(r.next("engine", ""), r.next("engine", ""), r.next("error", ""))
		r.expect(t, 1, 3)
		time.Sleep(time.Second)
		r.expect(t, 1, 3, 2)
	})
}

// Live statuses arrive in batches when the server is busy, which a client must not notice.
func TestConflationDoesNotDependOnBatching(t *testing.T) {
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			f := filter.Filter{MinPriority: status.PriorityNormal, Conflate: time.Second}
			single, batched := newFilterFixture(t, f), newFilterFixture(t, f)
			for range 20 {
				var batch []*topic.Message
				for range 1 + random.IntN(5) {
					category := []string{"engine", "engine", "tool", "error"}[random.IntN(4)]
					priority := []string{"", "", "", "low", "urgent"}[random.IntN(5)]
					run := [][]string{nil, nil, nil, nil, {status.RunHeaderDelta}, {status.RunHeaderEvent}}[random.IntN(6)]
					single.publish(category, priority, run...)
					batch = append(batch, batched.next(category, priority, run...))
				}
				batched.topic.Receive(batch...)
				time.Sleep(time.Duration(random.IntN(2500)) * time.Millisecond)
				synctest.Wait()
			}
			time.Sleep(2 * time.Second)
			synctest.Wait()
			batched.expect(t, single.got...)
			for i, p := range batched.positions {
				for _, subject := range []string{"status.c1.engine", "status.c1.tool", "status.c1.error"} {
					if got, want := p.At(subject), single.positions[i].At(subject); got != want {
						t.Fatalf("seed %d: status %d resumes %s after %d, want %d", seed, batched.got[i], subject, got, want)
					}
				}
			}
		})
	}
}

func TestConflationWaitsForSlowClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFilterFixture(t, filter.Filter{Conflate: time.Minute})
		r.publish("engine", "") // 1: starts an interval
		r.publish("engine", "") // 2: replaced after the interval
		r.publish("tool", "")   // 3
		r.behind.Store(true)
		time.Sleep(90 * time.Second)
		r.publish("engine", "") // 4
		r.publish("error", "")  // 5: does not wait
		r.expect(t, 1, 5)
		if p, _ := r.sub.Place(); p.At("status.c1.tool") >= 3 {
			t.Errorf("the position %+v is past a status that is still held", p)
		}
		r.behind.Store(false)
		time.Sleep(time.Second)
		r.expect(t, 1, 5, 3, 4)
	})
}

func TestFiltersKeepRunDeltasAndEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFilterFixture(t, filter.Filter{MinPriority: status.PriorityHigh, Conflate: time.Second})
		r.publish("engine", "high")                           // 1: starts an interval
		r.publish("progress", "high", status.RunHeaderStatus) // 2: replaced
		r.publish("progress", "high", status.RunHeaderStatus) // 3
		r.publish("engine", "high")                           // 4: goes ahead of the delta
		r.publish("engine", "low", status.RunHeaderDelta)     // 5
		r.publish("engine", "", status.RunHeaderDelta)        // 6
		r.publish("tool", "", status.RunHeaderStatus)         // 7: skipped
		r.expect(t, 1, 4, 5, 6)
		r.publish("workflow", "", status.RunHeaderEvent)
		r.publish("workflow", "", status.RunHeaderEvent)
		r.expect(t, 1, 4, 5, 6, 3, 8, 9)
	})
	header := nats.Header{status.HeaderPriority: {"low"}, status.HeaderRun: {status.RunHeaderDelta}}
	if newMessage(&nats.Msg{Header: header}).Low {
		t.Error("a delta is marked as low priority")
	}
}

// Resuming from any delivered status must neither repeat one nor lose the last of a subject.
func TestPositionsUnderConflationAreExact(t *testing.T) {
	for seed := range uint64(100) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			r := newFilterFixture(t, filter.Filter{Conflate: time.Second})
			subjects, last := map[uint64]string{}, map[string]uint64{}
			for range 60 {
				category := []string{"engine", "engine", "tool", "info", "error"}[random.IntN(5)]
				run := [][]string{nil, nil, nil, nil, nil, {status.RunHeaderDelta}, {status.RunHeaderEvent}}[random.IntN(5+2*int(seed%2))]
				r.publish(category, []string{"", "", "", "", "urgent"}[random.IntN(5)], run...)
				subjects[r.seq], last["status.c1."+category] = "status.c1."+category, r.seq
				time.Sleep(time.Duration(random.IntN(300)) * time.Millisecond)
			}
			time.Sleep(2 * time.Second)
			r.mu.Lock()
			defer r.mu.Unlock()
			for _, seq := range last {
				if !slices.Contains(r.got, seq) {
					t.Fatalf("seed %d: the last status %d is missing from %v", seed, seq, r.got)
				}
			}
			for i, p := range r.positions {
				for j, seq := range r.got {
					if covered := p.At(subjects[seq]) >= seq; covered != (j <= i) {
						t.Fatalf("seed %d: position %+v of status %d is wrong about %d, in %v", seed, p, r.got[i], seq, r.got)
					}
				}
			}
		})
	}
}
