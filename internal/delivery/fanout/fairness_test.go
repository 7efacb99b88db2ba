package fanout_test

import (
	"context"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// userCollector is a Pacer for one user that is always ready.
type userCollector struct {
	*collector
	user status.UserID
}

func (r userCollector) User() status.UserID       { return r.user }
func (userCollector) HasRoom() bool               { return true }
func (userCollector) Ready(context.Context) error { return nil }

// Without fair queuing, one user who resumes 3,000 subscriptions with 4 MB each delays all
// other resuming users by 17 seconds.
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
	for r.fanout.Stats().CatchingUp < many { // the replays block until reads is received from
		time.Sleep(time.Millisecond)
	}
	bob := userCollector{newCollector(), "bob"}
	r.subscribeAfter("status.one.engine", bob, streampos.Position{})
	before := 0
	for <-r.stream.reads != "status.one.engine" {
		before++
	}
	if before > 5 {
		t.Errorf("another user waited for %d reads of a user with %d replays", before, many)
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
