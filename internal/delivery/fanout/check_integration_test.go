//go:build integration

package fanout_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// The dropped messages must not wait for the next periodic check, which can be 30 s away.
func TestRecoversMessagesDroppedAfterCheckTimeout(t *testing.T) {
	t.Parallel()
	const subject, stored = "status.c1.engine", 60
	r := newFixture(t, fanout.Options{CheckEvery: never, Shards: 1, ShardQueue: 4})
	slow := newBatchCollector()
	r.subscribe(subject, "", slow)
	r.store("c1", "engine", "1")
	<-slow.blocked
	before := r.stream.checkCount(subject)
	for n := 2; n <= stored; n++ {
		r.store("c1", "engine", fmt.Sprint(n))
		if n == 10 {
			testkit.Eventually(t, "a check queries the stream", func() bool { return r.stream.checkCount(subject) > before })
		}
	}
	if err := r.live.FlushTimeout(testkit.WaitLimit); err != nil { // ensures that the last status has been dropped too
		t.Error(err)
	}
	close(slow.release)
	if got := slow.waitFor(t, stored); !slices.Equal(got, sequenceRange(1, stored)) {
		t.Fatalf("got %v", got)
	}
}

func TestFailedCheckIsRetried(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{CheckEvery: never})
	c := newCollector()
	s := r.subscribe("status.c1.*", "", c)
	r.dropLive("status.c1.*", func() { r.store("c1", "tool", "1") })
	r.stream.setPositionsErr(errors.New("the stream is away"))
	before := r.stream.checkCount("status.c1.*")
	r.fanout.CheckAll()
	testkit.Eventually(t, "a check", func() bool { return r.stream.checkCount("status.c1.*") > before })
	r.stream.setPositionsErr(nil)
	if got := c.waitFor(t, 1); !slices.Equal(got, []uint64{1}) {
		t.Fatalf("got %v", got)
	}
	r.fanout.Unsubscribe(s)
}
