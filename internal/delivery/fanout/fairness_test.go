package fanout_test

import (
	"context"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// reader is a user's receiver that always has room.
type userCollector struct {
	*collector
	user status.UserID
}

func (r userCollector) User() status.UserID       { return r.user }
func (userCollector) HasRoom() bool               { return true }
func (userCollector) Ready(context.Context) error { return nil }

// One user who came back with 3,000 subscriptions, each of which had missed 4 MB, had all
// others who came back wait for 17 seconds.
func TestReplaysOfOneUserDoNotBlockOthers(t *testing.T) {
	t.Parallel()
	r := newFixture(t, fanout.Options{TailBytes: -1})
	r.stream.pageSize, r.stream.reads = 1, make(chan string)
	for range 5 {
		r.store("many", "engine", "missed")
	}
	r.store("one", "engine", "missed")

	const many = 40
	for range many {
		r.subscribeAfter("status.many.engine", userCollector{newCollector(), "mallory"}, streampos.Position{})
	}
	for r.fanout.Stats().CatchingUp < many { // none goes on before it is let read
		time.Sleep(time.Millisecond)
	}
	bob := userCollector{newCollector(), "bob"}
	r.subscribeAfter("status.one.engine", bob, streampos.Position{})
	before := 0
	for <-r.stream.reads != "status.one.engine" {
		before++
	}
	if before > 5 {
		t.Errorf("another user waits for %d reads of one who has %d under way", before, many)
	}
	done := make(chan struct{})
	defer close(done)
	go func() { // ends with the test
		for {
			select {
			case <-r.stream.reads:
			case <-done:
				return
			}
		}
	}()
	bob.waitFor(t, 1)
}
