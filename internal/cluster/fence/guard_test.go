package fence_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/statuswire/statuswire/internal/cluster/fence"
)

// view is a fake View that takes a second to load. It fails once when stale, and always while
// leaderless is set.
type view struct {
	stale, failed, loaded, leaderless atomic.Bool
}

func (v *view) MarkStale()  { v.stale.Store(true); v.loaded.Store(false) }
func (v *view) ClearStale() { v.stale.Store(false) }

func (v *view) Current(context.Context) error {
	time.Sleep(time.Second)
	if v.leaderless.Load() || v.stale.Load() && !v.failed.Swap(true) {
		return errors.New("nobody leads")
	}
	v.loaded.Store(true)
	return nil
}

// server is a Guard with simulated stalls and partitions.
type server struct {
	*fence.Guard
	view                view
	stallFor            atomic.Int64 // duration of the next stall
	silent, partitioned atomic.Bool  // peers do not respond; peers are disconnected
	rechecked           atomic.Bool  // clients were rechecked after the view was loaded
}

func startServer(t *testing.T) *server {
	s := &server{}
	s.Guard = fence.Start(fence.Deps{
		Views: []fence.View{&s.view}, Logger: slog.New(slog.DiscardHandler),
		Contact: func() (inContact, connected bool) {
			time.Sleep(time.Duration(s.stallFor.Swap(0)))
			return !s.silent.Load() && !s.partitioned.Load(), !s.partitioned.Load()
		},
		RecheckClients: func(time.Time) { s.rechecked.Store(s.view.loaded.Load()) },
	})
	t.Cleanup(func() { _ = s.Stop(context.Background()) })
	return s
}

// wait returns how long Wait blocks.
func (s *server) wait(t *testing.T) time.Duration {
	t.Helper()
	start := time.Now()
	if err := s.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	return time.Since(start)
}

func (s *server) generation(t *testing.T) uint64 {
	t.Helper()
	generation, err := s.WaitGeneration(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return generation
}

func TestWaitBlocksAfterStallUntilClientsAreRechecked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		time.Sleep(time.Minute)
		if s.wait(t) != 0 || s.view.stale.Load() || s.generation(t) != 0 {
			t.Fatal("the guard fenced without a stall")
		}
		s.stallFor.Store(int64(10 * time.Second))
		time.Sleep(11 * time.Second)
		if took := s.wait(t); took == 0 || !s.rechecked.Load() {
			t.Errorf("Wait returned after %v, clients rechecked: %v", took, s.rechecked.Load())
		}
		if s.wait(t) != 0 {
			t.Error("the second Wait blocked")
		}
	})
}

// After a partition, the first message can arrive as soon as the route is back, and a client
// may be about to read new data.
func TestGuardReloadsAfterPartitionBeforeDelivering(t *testing.T) {
	for name, afterReconnect := range map[string]func(*server){
		"at once": func(*server) {},
		"later":   func(*server) { time.Sleep(time.Minute) },
		"after a second partition": func(s *server) {
			time.Sleep(time.Second)
			s.partitioned.Store(true)
			time.Sleep(time.Second)
			s.partitioned.Store(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startServer(t)
				s.partitioned.Store(true)
				time.Sleep(time.Minute)
				before := s.generation(t)
				s.partitioned.Store(false)
				afterReconnect(s)
				if s.generation(t) == before {
					t.Error("the generation did not change")
				}
				if !s.rechecked.Load() {
					t.Error("Wait returned before clients were rechecked")
				}
				if now := s.generation(t); s.wait(t) != 0 || s.generation(t) != now {
					t.Error("the guard fenced again without a new event")
				}
			})
		})
	}
}

// With two of three nodes down, the remaining node still delivers its messages and accepts
// logins.
func TestIsolatedNodeKeepsDelivering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.partitioned.Store(true)
		time.Sleep(time.Minute)
		if took := s.wait(t); took != 0 || s.view.stale.Load() {
			t.Errorf("Wait blocked for %v, view stale: %v", took, s.view.stale.Load())
		}
		s.view.leaderless.Store(true) // a peer reconnects, then leaves before a leader is elected
		s.partitioned.Store(false)
		time.Sleep(10 * time.Second)
		if !s.view.stale.Load() {
			t.Error("the view is not stale after a peer reconnected")
		}
		s.partitioned.Store(true)
		time.Sleep(10 * time.Second)
		if took := s.wait(t); took != 0 || s.view.stale.Load() {
			t.Errorf("isolated again: Wait blocked for %v, view stale: %v", took, s.view.stale.Load())
		}
	})
}

// While the connection is open, messages from the other nodes may still be in transit.
func TestWaitBlocksWhileConnectedPeersAreSilent(t *testing.T) {
	for name, end := range map[string]func(*server){
		"until peers respond":         func(s *server) { s.silent.Store(false) },
		"until the connection closes": func(s *server) { s.partitioned.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startServer(t)
				s.silent.Store(true)
				time.Sleep(time.Second)
				time.AfterFunc(time.Minute, func() { end(s) })
				if took := s.wait(t); took < time.Minute || took > 2*time.Minute {
					t.Errorf("it waits %v", took)
				}
			})
		})
	}
}

// Logins wait for the views, so a node that may lack a block must not use them.
func TestUnconfirmedViewsAreStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.silent.Store(true)
		time.Sleep(time.Second)
		if !s.view.stale.Load() || s.Err() == nil {
			t.Errorf("view stale: %v, error: %v", s.view.stale.Load(), s.Err())
		}
		if !s.WillRecheck() {
			t.Error("no recheck is announced")
		}
		s.silent.Store(false)
		time.Sleep(time.Second)
		if !s.WillRecheck() {
			t.Error("no recheck is announced during the reload")
		}
		if s.wait(t); s.Err() != nil || s.WillRecheck() {
			t.Errorf("after the confirmation: %v, will recheck: %v", s.Err(), s.WillRecheck())
		}
	})
}

func TestStallIsReportedUntilViewsAreReloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		time.Sleep(time.Minute)
		before := time.Now()
		s.view.leaderless.Store(true)
		s.stallFor.Store(int64(10 * time.Second))
		time.Sleep(time.Minute)
		if at := s.StalledAt(); at.Sub(before).Abs() > fence.CheckInterval {
			t.Errorf("the stall began at %v, want %v", at, before)
		}
		if !s.RecoveredAt().IsZero() {
			t.Error("the node has recovered without its views")
		}
		reloadableAt := time.Now()
		s.view.leaderless.Store(false)
		if s.wait(t); !s.StalledAt().IsZero() {
			t.Error("the stall is still reported")
		}
		if at := s.RecoveredAt(); at.Before(reloadableAt) {
			t.Errorf("the node recovered at %v, want %v or later", at, reloadableAt)
		}
	})
}

func TestStopUnblocksWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.silent.Store(true)
		time.Sleep(time.Second)
		time.AfterFunc(time.Millisecond, func() { _ = s.Stop(context.Background()) })
		if s.Wait(t.Context()) == nil {
			t.Error("Wait returned nil after Stop")
		}
	})
}
