package edge_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Without a byte rate limit, twenty sockets of one user joining a conversation with large
// statuses can saturate a CPU core, mostly downstream of the edge.
func TestCooldownEnforcesPerUserByteRate(t *testing.T) {
	t.Parallel()
	service := newFixture(t, fixtureOptions{opts: edge.Options{UserBytesPerSecond: 64 << 20, UserSteadyBytesPerSecond: 1 << 10, UserBurstBytes: 64 << 10}}).service
	for _, tt := range []struct {
		name    string
		elapsed time.Duration
		bytes   int
		want    time.Duration
	}{
		{"small reply: cooldown equals its duration", 3 * time.Millisecond, 100, 3 * time.Millisecond},
		{"slow reply: cooldown is capped", time.Second, 100, 20 * time.Millisecond},
		{"large reply within the burst", 3 * time.Millisecond, 64<<10 - 200, 3 * time.Millisecond},
	} {
		if got := service.CooldownAfter("u", tt.elapsed, tt.bytes); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
	// Part of the allowance has refilled while the test ran.
	if got := service.CooldownAfter("u", time.Millisecond, 100<<10); got > 100*time.Second || got < 40*time.Second {
		t.Errorf("100 KiB more at 1 KiB/s: cooldown is %v", got)
	}
	if got := service.CooldownAfter("other", time.Millisecond, 100); got != time.Millisecond {
		t.Errorf("another user's cooldown is %v", got)
	}
}

func TestHistoryBatchesRespectPerUserByteRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replays := edge.NewReplayScheduler(1 << 20)
		start := time.Now()
		var mu sync.Mutex
		var order []string
		for _, u := range []status.UserID{"a", "a", "a", "a", "b"} {
			if !replays.Admit(u) {
				t.Fatal("request was rejected")
			}
			go func() {
				err := replays.RunBatch(t.Context(), u, func() (int, bool, error) {
					mu.Lock()
					defer mu.Unlock()
					order = append(order, fmt.Sprint(u, " ", time.Since(start).Round(time.Millisecond)))
					return 256 << 10, true, nil
				})
				if err != nil {
					t.Error(err)
				}
				replays.Finish(u)
			}()
			synctest.Wait() // queue the batches in this order
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if want := []string{"a 0s", "a 0s", "b 0s", "a 250ms", "a 500ms"}; !slices.Equal(order, want) {
			t.Errorf("got %v, want %v", order, want)
		}
	})
}

// selectiveBlockingHistory is a blockingHistory that blocks only for one conversation.
type selectiveBlockingHistory struct {
	blockingHistory
	conversation status.ConversationID
}

func (h selectiveBlockingHistory) Snapshot(ctx context.Context, c status.ConversationID) (history.Snapshot, error) {
	if c == h.conversation {
		return h.blockingHistory.Snapshot(ctx, c)
	}
	return history.Snapshot{UpToSequence: 7}, nil
}

// Without a per-user limit, 20 sockets of one user can delay all other joins for seconds.
func TestJoinFloodDoesNotBlockOtherUsers(t *testing.T) {
	t.Parallel()
	g := newBlockingHistory()
	r := newFixture(t, fixtureOptions{history: selectiveBlockingHistory{g, "c1"}, opts: edge.Options{AtOnce: 4, UserAtOnce: 2, UserWaiting: 10}})
	replies := make(chan *nats.Msg, 1000)
	inbox := r.gateway.NewInbox()
	sub, err := r.gateway.ChanSubscribe(inbox, replies)
	if err != nil {
		t.Fatal(err)
	}
	defer sub.Unsubscribe()
	const flood = 40
	for range flood {
		if err := r.gateway.PublishRequest("edge.c1.join.alice.statuswire", inbox, nil); err != nil {
			t.Fatal(err)
		}
	}
	for range flood - 2 - 10 { // excess requests get a retryable error immediately
		select {
		case m := <-replies:
			if e := errorOf(t, m); !errors.Is(e, status.ErrTooManyRequests) || !e.Retryable() {
				t.Fatalf("got %s", m.Data)
			}
		case <-time.After(testkit.WaitLimit):
			t.Fatal("excess requests were not rejected")
		}
	}
	for range 2 {
		<-g.entered
	}
	// Alice is at her limit, and other users are still served.
	for range 20 {
		if w, refusal, _ := mustRequest(t, r.gateway, status.AskedBy("edge.c2.join", "carol@example.com", r.engine.Node())); refusal != nil || w.Snapshot.UpToSequence != 7 {
			t.Fatalf("another user's join: %+v", refusal)
		}
	}
	if len(g.entered) > 0 {
		t.Fatal("more than UserAtOnce requests of one user were served concurrently")
	}
	close(g.release)
	for range 2 + 10 {
		select {
		case m := <-replies:
			if e := errorOf(t, m); e != nil {
				t.Errorf("queued request: %v", e)
			}
		case <-time.After(testkit.WaitLimit):
			t.Fatal("queued request got no reply")
		}
	}
}

// errorOf returns the error in a reply, or nil if there is none.
func errorOf(t *testing.T, m *nats.Msg) *status.Error {
	t.Helper()
	var body struct{ Error *status.Error }
	if err := json.Unmarshal(m.Data, &body); err != nil {
		t.Fatalf("%v in %s", err, m.Data)
	}
	return body.Error
}

// Without this limit, one user's join loop causes two thirds of the allocations in the
// hostile-load benchmark.
func TestDefaultRateAllowsTwoMaxSizeRepliesPerSecond(t *testing.T) {
	t.Parallel()
	service, largest := newFixture(t, fixtureOptions{}).service, edge.DefaultOptions().MaxAnswerBytes
	const burst, extra = 32, 1200
	if got := service.CooldownAfter("u", 0, (burst+extra)*largest); got.Round(time.Minute) != extra/2*time.Second {
		t.Errorf("cooldown for %d replies beyond a burst of %d is %v", extra, burst, got)
	}
}
