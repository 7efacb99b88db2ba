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
	doubted, failed, loaded, leaderless atomic.Bool
}

func (v *view) Doubt() { v.doubted.Store(true); v.loaded.Store(false) }
func (v *view) Trust() { v.doubted.Store(false) }

func (v *view) Current(context.Context) error {
	time.Sleep(time.Second)
	if v.leaderless.Load() || v.doubted.Load() && !v.failed.Swap(true) {
		return errors.New("nobody leads")
	}
	v.loaded.Store(true)
	return nil
}

// server is one whose process and routes stand still at will.
type server struct {
	*fence.Guard
	view          view
	frozen        atomic.Int64 // for so long, once
	silent, apart atomic.Bool  // the others are not heard; not even connected
	looked        atomic.Bool  // at who is here, when the view was loaded
}

func startServer(t *testing.T) *server {
	s := &server{}
	s.Guard = fence.Start(fence.Deps{
		Views: []fence.View{&s.view}, Logger: slog.New(slog.DiscardHandler),
		Others: func() (heard, linked bool) {
			time.Sleep(time.Duration(s.frozen.Swap(0)))
			return !s.silent.Load() && !s.apart.Load(), !s.apart.Load()
		},
		LookAgain: func(time.Time) { s.looked.Store(s.view.loaded.Load()) },
	})
	t.Cleanup(func() { _ = s.Stop(context.Background()) })
	return s
}

// wait is how long what comes now has to wait.
func (s *server) wait(t *testing.T) time.Duration {
	t.Helper()
	began := time.Now()
	if err := s.Wait(t.Context()); err != nil {
		t.Fatal(err)
	}
	return time.Since(began)
}

func (s *server) doubts(t *testing.T) uint64 {
	t.Helper()
	doubts, err := s.Known(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return doubts
}

func TestWhatComesAfterAStandstillWaitsUntilItIsKnownWhoMayHaveIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		time.Sleep(time.Minute)
		if s.wait(t) != 0 || s.view.doubted.Load() || s.doubts(t) != 0 {
			t.Fatal("it waits without a reason")
		}
		s.frozen.Store(int64(10 * time.Second))
		time.Sleep(11 * time.Second)
		if took := s.wait(t); took == 0 || !s.looked.Load() {
			t.Errorf("after %v it goes on: everybody looked at: %v", took, s.looked.Load())
		}
		if s.wait(t) != 0 {
			t.Error("it waits again")
		}
	})
}

// The first thing that comes after a cut may come with the route, and somebody may be about
// to read what is new.
func TestAServerThatWasCutOffFindsOutBeforeItHandsAnythingOn(t *testing.T) {
	for name, back := range map[string]func(*server){
		"at once": func(*server) {},
		"later":   func(*server) { time.Sleep(time.Minute) },
		"and it is cut off once more": func(s *server) {
			time.Sleep(time.Second)
			s.apart.Store(true)
			time.Sleep(time.Second)
			s.apart.Store(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := startServer(t)
				s.apart.Store(true)
				time.Sleep(time.Minute)
				before := s.doubts(t)
				s.apart.Store(false)
				back(s)
				if s.doubts(t) == before {
					t.Error("who reads now does not learn that it may be new")
				}
				if !s.looked.Load() {
					t.Error("it goes on, and nobody was looked at")
				}
				if now := s.doubts(t); s.wait(t) != 0 || s.doubts(t) != now {
					t.Error("it waits again, although nothing has happened")
				}
			})
		})
	}
}

// Two of three servers are gone: the one that is left hands on what it has, and lets people in.
func TestAServerThatIsLeftAloneServesWhatItHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startServer(t)
		s.apart.Store(true)
		time.Sleep(time.Minute)
		if took := s.wait(t); took != 0 || s.view.doubted.Load() {
			t.Errorf("it waits %v, and doubts what it knows: %v", took, s.view.doubted.Load())
		}
		s.view.leaderless.Store(true) // another one comes, and goes before they agree
		s.apart.Store(false)
		time.Sleep(10 * time.Second)
		if !s.view.doubted.Load() {
			t.Error("it does not doubt what it knows when another one is back")
		}
		s.apart.Store(true)
		time.Sleep(10 * time.Second)
		if took := s.wait(t); took != 0 || s.view.doubted.Load() {
			t.Errorf("alone again it waits %v, and doubts what it knows: %v", took, s.view.doubted.Load())
		}
	})
}

// What the others have sent may be on its way while the connection is there.
func TestWhileTheOthersAreSilentNothingIsHandedOn(t *testing.T) {
	for name, end := range map[string]func(*server){
		"until they are heard":         func(s *server) { s.silent.Store(false) },
		"until the connection is gone": func(s *server) { s.apart.Store(true) },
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

func TestWhoWaitsIsLetGoAtTheEnd(t *testing.T) {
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
