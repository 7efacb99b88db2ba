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

// view is one that takes a second to load, and fails once, or for as long as nobody leads.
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

// server is one whose process and routes stand still at will.
type server struct {
	*fence.Guard
	view                view
	stallFor            atomic.Int64 // for so long, once
	silent, partitioned atomic.Bool  // the others are not heard; not even connected
	rechecked           atomic.Bool  // at who is here, when the view was loaded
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

// wait is how long what comes now has to wait.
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
			t.Fatal("it waits without a reason")
		}
		s.stallFor.Store(int64(10 * time.Second))
		time.Sleep(11 * time.Second)
		if took := s.wait(t); took == 0 || !s.rechecked.Load() {
			t.Errorf("after %v it goes on: everybody looked at: %v", took, s.rechecked.Load())
		}
		if s.wait(t) != 0 {
			t.Error("it waits again")
		}
	})
}

// The first thing that comes after a cut may come with the route, and somebody may be about
// to read what is new.
func TestGuardReloadsAfterPartitionBeforeDelivering(t *testing.T) {
	for name, afterReconnect := range map[string]func(*server){
		"at once": func(*server) {},
		"later":   func(*server) { time.Sleep(time.Minute) },
		"and it is cut off once more": func(s *server) {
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
					t.Error("who reads now does not learn that it may be new")
				}
				if !s.rechecked.Load() {
					t.Error("it goes on, and nobody was looked at")
				}
				if now := s.generation(t); s.wait(t) != 0 || s.generation(t) != now {
					t.Error("it waits again, although nothing has happened")
				}
			})
		})
	}
}

// Two of three servers are gone: the one that is left hands on what it has, and lets people in.
func TestIsolatedNodeKeepsDelivering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.partitioned.Store(true)
		time.Sleep(time.Minute)
		if took := s.wait(t); took != 0 || s.view.stale.Load() {
			t.Errorf("it waits %v, and doubts what it knows: %v", took, s.view.stale.Load())
		}
		s.view.leaderless.Store(true) // another one comes, and goes before they agree
		s.partitioned.Store(false)
		time.Sleep(10 * time.Second)
		if !s.view.stale.Load() {
			t.Error("it does not doubt what it knows when another one is back")
		}
		s.partitioned.Store(true)
		time.Sleep(10 * time.Second)
		if took := s.wait(t); took != 0 || s.view.stale.Load() {
			t.Errorf("alone again it waits %v, and doubts what it knows: %v", took, s.view.stale.Load())
		}
	})
}

// What the others have sent may be on its way while the connection is there.
func TestWaitBlocksWhileConnectedPeersAreSilent(t *testing.T) {
	for name, end := range map[string]func(*server){
		"until they are heard":         func(s *server) { s.silent.Store(false) },
		"until the connection is gone": func(s *server) { s.partitioned.Store(true) },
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

func TestStopUnblocksWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.silent.Store(true)
		time.Sleep(time.Second)
		time.AfterFunc(time.Millisecond, func() { _ = s.Stop(context.Background()) })
		if s.Wait(t.Context()) == nil {
			t.Error("it is said to be known")
		}
	})
}
