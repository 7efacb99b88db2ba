package sendqueue_test

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/transport/sendqueue"
)

// connection replays without end, one unit at a time.
type connection struct {
	t      *testing.T
	window sendqueue.ReplayWindow

	mu          sync.Mutex // guards the fields below
	expectsPong bool
	pings       int
	replayed    int
}

func startReplays(t *testing.T, policy sendqueue.ReplayPolicy, replays int) *connection {
	c := &connection{t: t, window: sendqueue.ReplayWindow{Policy: &policy}}
	for range replays {
		go func() {
			var err error
			for err == nil {
				err = c.window.Wait(t.Context(), c.admit)
			}
			if !errors.Is(err, context.Canceled) {
				t.Errorf("the replay ended with %v", err)
			}
		}()
	}
	return c
}

func (c *connection) admit() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	pong, needsPing := c.window.Check(c.expectsPong)
	if pong != nil {
		return pong
	}
	if needsPing {
		c.window.Pinged()
		c.expectsPong = true
		c.pings++
	}
	c.window.Add(1)
	c.replayed++
	return nil
}

func (c *connection) pong(roundTrip time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expectsPong = false
	c.window.Ponged(roundTrip)
}

// giveUp stops expecting the pong, and wakes no replay.
func (c *connection) giveUp() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expectsPong = false
}

// want checks what has been sent since the last call, once all replays wait.
func (c *connection) want(pings, replayed int) {
	c.t.Helper()
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.pings != pings || c.replayed != replayed {
		c.t.Fatalf("%d pings and %d units, want %d and %d", c.pings, c.replayed, pings, replayed)
	}
	c.pings = 0
	c.replayed = 0
}

func TestAtMostTwoWindowsAreOnTheirWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplays(t, sendqueue.ReplayPolicy{Size: 3}, 4)
		c.want(1, 6)
		for range 3 {
			c.pong(0)
			c.want(1, 3)
		}
	})
}

func TestWindowFollowsTheRoundTrip(t *testing.T) {
	const quick, slow = time.Second - 1, time.Second
	synctest.Test(t, func(t *testing.T) {
		c := startReplays(t, sendqueue.ReplayPolicy{Size: 2, MaxDoublings: 2}, 1)
		c.want(1, 2+2)
		for _, step := range []struct {
			roundTrip time.Duration
			replayed  int // what a doubling adds to the current window, and the next window
		}{
			{quick, 2 + 4},
			{quick, 4 + 8},
			{quick, 8},
			{slow, 4},
			{slow, 2},
			{slow, 2},
		} {
			c.pong(step.roundTrip)
			c.want(1, step.replayed)
		}
	})
}

func TestPongWithoutWaitersKeepsTheSize(t *testing.T) {
	w := sendqueue.ReplayWindow{Policy: &sendqueue.ReplayPolicy{Size: 2, MaxDoublings: 2}}
	w.Ponged(0)
	w.Add(2)
	if _, needsPing := w.Check(false); !needsPing {
		t.Error("the window has grown")
	}
}

func TestReplayRechecksAtTheInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplays(t, sendqueue.ReplayPolicy{Size: 2, RecheckInterval: 3 * time.Second}, 1)
		c.want(1, 4)
		time.Sleep(3 * time.Second)
		c.want(0, 0)
		c.giveUp()
		time.Sleep(3*time.Second - time.Nanosecond)
		c.want(0, 0)
		time.Sleep(time.Nanosecond)
		c.want(1, 2)
	})
}

func TestWithoutAnIntervalOnlyAPongWakesTheReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startReplays(t, sendqueue.ReplayPolicy{Size: 2}, 1)
		c.want(1, 4)
		c.giveUp()
		time.Sleep(time.Hour)
		c.want(0, 0)
		c.pong(0)
		c.want(1, 2)
	})
}
