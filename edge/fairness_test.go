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

	"github.com/statuswire/statuswire/edge"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Twenty sockets of one user that joined a conversation with large statuses took what
// one processor could do, most of it behind the edge.
func TestCooldownEnforcesPerUserByteRate(t *testing.T) {
	t.Parallel()
	service := newFixture(t, fixtureOptions{opts: edge.Options{UserBytesPerSecond: 64 << 20, UserSteadyBytesPerSecond: 1 << 10, UserBurstBytes: 64 << 10}}).service
	for _, tt := range []struct {
		name    string
		elapsed time.Duration
		bytes   int
		want    time.Duration
	}{
		{"a small one rests as long as it took", 3 * time.Millisecond, 100, 3 * time.Millisecond},
		{"one that waited for others does not rest as long", time.Second, 100, 20 * time.Millisecond},
		{"a large one that is all the user may have at once", 3 * time.Millisecond, 64<<10 - 200, 3 * time.Millisecond},
	} {
		if got := service.CooldownAfter("u", tt.elapsed, tt.bytes); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
	// The time that the test has taken has given some back.
	if got := service.CooldownAfter("u", time.Millisecond, 100<<10); got > 100*time.Second || got < 40*time.Second {
		t.Errorf("100 KiB more at 1 KiB a second rest for %v", got)
	}
	if got := service.CooldownAfter("other", time.Millisecond, 100); got != time.Millisecond {
		t.Errorf("another user rests for %v", got)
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
				t.Fatal("one too many")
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
			synctest.Wait() // so that they wait in this order
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		if want := []string{"a 0s", "a 0s", "b 0s", "a 250ms", "a 500ms"}; !slices.Equal(order, want) {
			t.Errorf("got %v, want %v", order, want)
		}
	})
}

// held is a history in which the snapshots of one conversation wait.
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

// 20 sockets of one user had everybody's joins wait for seconds.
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
	for range flood - 2 - 10 { // what is one too many is told at once, and that it is passing
		select {
		case m := <-replies:
			if e := errorOf(t, m); !errors.Is(e, status.ErrTooManyRequests) || !e.Retryable() {
				t.Fatalf("got %s", m.Data)
			}
		case <-time.After(testkit.WaitLimit):
			t.Fatal("the flood is not bounded")
		}
	}
	for range 2 {
		<-g.entered
	}
	// Alice has what one user may have, and there is room for others.
	for range 20 {
		if w, refusal, _ := mustRequest(t, r.gateway, status.AskedBy("edge.c2.join", "carol@example.com", r.engine.Node())); refusal != nil || w.Snapshot.UpToSequence != 7 {
			t.Fatalf("another user's join: %+v", refusal)
		}
	}
	if len(g.entered) > 0 {
		t.Fatal("more of one user's are answered at once than may be")
	}
	close(g.release)
	for range 2 + 10 {
		select {
		case m := <-replies:
			if e := errorOf(t, m); e != nil {
				t.Errorf("one that waited: %v", e)
			}
		case <-time.After(testkit.WaitLimit):
			t.Fatal("one that waited has no answer")
		}
	}
}

// errorOf is the refusal that the answer is; nil for none.
func errorOf(t *testing.T, m *nats.Msg) *status.Error {
	t.Helper()
	var body struct{ Error *status.Error }
	if err := json.Unmarshal(m.Data, &body); err != nil {
		t.Fatalf("%v in %s", err, m.Data)
	}
	return body.Error
}

// One user's loop of joins was two thirds of all that a besieged server allocated.
func TestDefaultRateAllowsTwoMaxSizeRepliesPerSecond(t *testing.T) {
	t.Parallel()
	service, largest := newFixture(t, fixtureOptions{}).service, edge.DefaultOptions().MaxAnswerBytes
	const burst, extra = 32, 1200
	if got := service.CooldownAfter("u", 0, (burst+extra)*largest); got.Round(time.Minute) != extra/2*time.Second {
		t.Errorf("%d of them beyond the first %d take %v", extra, burst, got)
	}
}
