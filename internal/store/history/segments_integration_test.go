//go:build integration

package history_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestSegmentCacheIsLimitedAndExpires(t *testing.T) {
	t.Parallel()
	nc, server := startServerWith(t, true)
	addStream(t, nc)
	const conversations, each, limit = 30, 150, 200 << 10
	for c := range conversations {
		for range each {
			nc.Publish(fmt.Sprintf("status.c%d.engine", c), []byte(strings.Repeat("x", 200)))
		}
	}
	nc.FlushTimeout(testkit.WaitLimit)
	store(t, nc, "status.other.engine")
	r := history.NewReader(connectTo(t, server), connectTo(t, server))
	r.ForceSharing()
	r.SetSegmentLimits(limit, 2*time.Second)
	var peak atomic.Int64
	var done sync.WaitGroup
	for i := range 4 * conversations {
		done.Go(func() {
			c := i % conversations
			q := history.Query{Conversation: status.ConversationID(fmt.Sprint("c", c)), Place: position(uint64(c * each))}
			got := drain(t, r.Replay(q), 200)
			if len(got.sequences) != each {
				t.Errorf("c%d: %d statuses", c, len(got.sequences))
			}
			if counted, held := r.SegmentBytes(); counted != held || held > limit {
				t.Errorf("%d bytes are held and %d counted, at most %d may be", held, counted, limit)
			} else {
				peak.Store(max(peak.Load(), int64(held)))
			}
		})
	}
	done.Wait()
	if peak.Load() < limit/2 {
		t.Errorf("peak size was only %d bytes, so the limit was not exercised", peak.Load())
	}
	for deadline := time.Now().Add(10 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		if counted, held := r.SegmentBytes(); counted == 0 && held == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal("unused segments did not expire")
		}
	}
}
