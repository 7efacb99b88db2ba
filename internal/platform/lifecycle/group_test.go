package lifecycle_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

func TestGroupStartsOnce(t *testing.T) {
	t.Parallel()
	var g lifecycle.Group
	if first, second := g.Start(), g.Start(); !first || second {
		t.Errorf("Start returned %v, then %v", first, second)
	}
}

func TestGroupRejectsEverythingAfterStop(t *testing.T) {
	t.Parallel()
	var g lifecycle.Group
	g.Stop()
	g.Stop()
	if g.Start() || g.Enter() || g.Go(func() { t.Error("a task ran") }) || g.Close() || g.Cancel() {
		t.Error("the group is still open")
	}
	if !g.Closed() || g.Context().Err() == nil {
		t.Error("the group is not closed and canceled")
	}
	if err := g.Wait(g.Context()); err != nil {
		t.Errorf("Wait without tasks and with an ended context: %v", err)
	}
}

func TestGroupWaitsForItsTasks(t *testing.T) {
	t.Parallel()
	const work, cleanup = time.Minute, time.Second
	stop := func(g *lifecycle.Group, _ context.Context) error { g.Stop(); return nil }
	for _, c := range []struct {
		name          string
		end           func(*lifecycle.Group, context.Context) error
		timeout, took time.Duration
		err           error
		canceled      bool
	}{
		{"Stop", stop, time.Hour, cleanup, nil, true},
		{"Wait", (*lifecycle.Group).Wait, time.Hour, work + cleanup, nil, false},
		{"Wait times out", (*lifecycle.Group).Wait, work / 2, work / 2, context.DeadlineExceeded, false},
		{"Drain", (*lifecycle.Group).Drain, time.Hour, work + cleanup, nil, true},
		{"Drain times out", (*lifecycle.Group).Drain, work / 2, work/2 + cleanup, context.DeadlineExceeded, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var g lifecycle.Group
				defer g.Stop()
				g.Go(func() {
					pause.For(g.Done(), work)
					time.Sleep(cleanup)
				})
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began := time.Now()
				err := c.end(&g, ctx)
				if took := time.Since(began); took != c.took || !errors.Is(err, c.err) {
					t.Errorf("got %v after %v, want %v after %v", err, took, c.err, c.took)
				}
				if canceled := g.Context().Err() != nil; canceled != c.canceled || !g.Closed() {
					t.Errorf("canceled: %v, closed: %v", canceled, g.Closed())
				}
			})
		})
	}
}

func TestGroupSignalsClosingBeforeItCancels(t *testing.T) {
	t.Parallel()
	var g lifecycle.Group
	g.Go(func() {
		<-g.Closing()
		if g.Context().Err() != nil {
			t.Error("the task was canceled")
		}
	})
	if err := g.Drain(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestGroupEveryRepeatsUntilStop(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var g lifecycle.Group
		calls := 0
		g.Every(time.Second, func() { calls++ })
		time.Sleep(3500 * time.Millisecond)
		g.Stop()
		if calls != 3 {
			t.Errorf("got %d calls, want 3", calls)
		}
	})
}

func TestGroupStopWaitsForTasksAddedConcurrently(t *testing.T) {
	t.Parallel()
	for range 200 {
		var g lifecycle.Group
		var accepted, ended atomic.Int32
		var callers sync.WaitGroup
		for range 4 {
			callers.Go(func() {
				if g.Go(func() { <-g.Done(); ended.Add(1) }) {
					accepted.Add(1)
				}
			})
		}
		callers.Go(g.Stop)
		g.Stop()
		atStop := ended.Load()
		callers.Wait()
		if atStop != accepted.Load() {
			t.Fatalf("Stop returned when %d of %d tasks had ended", atStop, accepted.Load())
		}
	}
}
