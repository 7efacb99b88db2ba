package directorytest

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Source is the server's client for an external directory.
type Source interface {
	cache.Source
	Start(context.Context, directory.ChangeListener) error
	Stop(context.Context) error
}

// Backend is an external directory under the test's control. It sends a notification for every
// change, unless it is down.
type Backend interface {
	// Source returns a new, unstarted source for this backend.
	Source(t *testing.T) Source
	Content
	// Notify sends text as a change notification and returns the server's error, if any. In
	// Unacknowledged mode it always returns nil.
	Notify(text string) error
	// Down stops replies and notifications, and Up resumes them. Changes made by whileDown are
	// visible afterwards, but may not be notified.
	Down()
	Up(whileDown func())
	// HoldSlow blocks the access checks for Slow until release is called.
	HoldSlow() (release func())
}

// Slow is the conversation whose access checks Backend.HoldSlow blocks.
const Slow status.ConversationID = "slow"

// NotifyMode determines how a malformed change notification is handled. It is the only behavior
// that differs between external directories.
type NotifyMode string

const (
	// Unacknowledged means that the sender gets no reply. A malformed notification could refer
	// to anything, so all access is checked again.
	Unacknowledged NotifyMode = "unanswered"
	// Acknowledged means that the sender gets an error and can fix it. A malformed notification
	// is ignored, because a recurring mistake would otherwise recheck all access each time.
	Acknowledged NotifyMode = "answered"
)

// RunExternal runs the suite for external directories, including RunReader. open returns an
// empty backend that is cleaned up with t.
func RunExternal(t *testing.T, mode NotifyMode, open func(t *testing.T) Backend) {
	RunReader(t, func(t *testing.T) (Reader, Content) {
		backend := open(t)
		r := startFixture(t, backend, cache.Options{})
		r.waitForNotifications()
		return r, backend
	})
	t.Run("slow query does not block others", func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{})
		const users = 70 // more than any source has connections
		r.backend.Put(Slow)
		for i := range users {
			r.backend.Grant(Slow, status.UserID(fmt.Sprint("user", i)))
		}
		release := sync.OnceFunc(r.backend.HoldSlow())
		defer release()
		slow := make(chan error, users)
		for i := range users {
			go func() {
				_, err := r.Admits(context.Background(), Slow, status.UserID(fmt.Sprint("user", i)))
				slow <- err
			}()
		}
		testkit.Eventually(t, "the slow queries have begun", func() bool { return r.source.slowLookups.Load() == users })
		for _, u := range []status.UserID{"u1", "u2", "u3", "u4", "u5"} {
			r.wantAdmits("c1", u, false)
		}
		r.wantAdmits("c1", "bob", true)
		select {
		case err := <-slow:
			t.Fatalf("the slow query finished first: %v", err)
		default:
		}
		release()
		for range users {
			testkit.Must(t, <-slow)
		}
	})
	t.Run("outage denies new access and loses no changes", func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{Positive: time.Second})
		r.wantAdmits("c1", "bob", true)
		if _, err := r.Categories(t.Context(), "c1"); err != nil {
			t.Fatal(err)
		}
		r.backend.Down()
		testkit.Eventually(r.t, "a new request gets a temporary error", r.unavailable("c2", "alice"))
		if _, err := r.Categories(t.Context(), "c1"); err != nil {
			t.Errorf("cached categories are unavailable during the outage: %v", err)
		}
		r.backend.Up(func() { r.backend.Revoke("c1", "bob") })
		testkit.Eventually(r.t, "the change made during the outage applies", r.admits("c1", "bob", false))
		testkit.Eventually(r.t, "queries succeed again", r.admits("c2", "alice", true))
		r.backend.Grant("c2", "bob")
		testkit.Eventually(r.t, "notifications arrive again", r.admits("c2", "bob", true))
	})
	t.Run("recovers from an outage at startup", func(t *testing.T) {
		backend := open(t)
		backend.Down()
		r := startFixture(t, backend, cache.Options{})
		testkit.Eventually(r.t, "a request gets a temporary error", r.unavailable("c1", "bob"))
		backend.Up(func() { fill(backend) })
		r.waitForNotifications()
		testkit.Eventually(r.t, "it answers", r.admits("c1", "bob", true))
	})
	t.Run("LastGood keeps recent access during an outage", func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{LastGood: time.Hour, Positive: time.Nanosecond})
		r.wantAdmits("c1", "bob", true)
		r.backend.Down()
		testkit.Eventually(r.t, "a new request gets a temporary error", r.unavailable("c2", "alice"))
		r.wantAdmits("c1", "bob", true)
		r.backend.Up(func() {})
	})
	t.Run("invalid categories are an error", func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{})
		r.backend.Put("bad", "No Category!")
		_, err := r.Categories(t.Context(), "bad")
		wantErr(t, err, directory.ErrUnavailable)
		r.wantAdmits("c1", "bob", true)
	})
	t.Run("a malformed change grants no access and is not lost; notifications: "+string(mode), func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{})
		for _, text := range []string{"c1", `{"conversation":"a.b"}`, `{"other":1}`} {
			r.drain()
			err := r.backend.Notify(text)
			if (err != nil) != (mode == Acknowledged) {
				t.Errorf("Notify(%s) = %v", text, err)
			}
			if mode == Unacknowledged {
				r.waitForResync()
				continue
			}
			testkit.Must(t, r.backend.Notify(`{"user":"nobody"}`)) // notifications are delivered in order
			if c := r.next(); c.User != "nobody" {
				t.Errorf("%s was rejected but caused the change %+v", text, c)
			}
		}
		testkit.Must(t, r.backend.Notify(`{}`))
		r.waitForResync()
		r.wantAdmits("c1", "bob", true)
		r.wantAdmits("c2", "bob", false)
	})
	t.Run("Stop is safe twice and without Start", func(t *testing.T) {
		backend := open(t)
		unstarted := backend.Source(t)
		testkit.Must(t, unstarted.Stop(t.Context()))
		testkit.Must(t, unstarted.Stop(t.Context()))
	})
}

// fixture is an external directory behind the server's cache. Replies are cached for an hour,
// so any earlier change must come from a notification.
type fixture struct {
	readerChecker
	backend Backend
	source  *countingSource
	changes chan directory.Change
}

// countingSource counts the lookups of Slow.
type countingSource struct {
	Source
	slowLookups atomic.Int64
}

// Lookup implements cache.Source.
func (s *countingSource) Lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	if q.Conversation == Slow {
		s.slowLookups.Add(1)
	}
	return s.Source.Lookup(ctx, q)
}

// startFilled fills the backend, starts a fixture, and waits until notifications work.
func startFilled(t *testing.T, backend Backend, opts cache.Options) *fixture {
	t.Helper()
	fill(backend)
	r := startFixture(t, backend, opts)
	r.waitForNotifications()
	return r
}

func startFixture(t *testing.T, backend Backend, opts cache.Options) *fixture {
	t.Helper()
	opts.Positive = cmp.Or(opts.Positive, time.Hour)
	opts.Negative = time.Hour
	opts.Timeout = 20 * time.Second
	source := &countingSource{Source: backend.Source(t)}
	d, err := cache.New(source, opts)
	testkit.Must(t, err)
	r := &fixture{readerChecker: readerChecker{d, t}, backend: backend, source: source, changes: make(chan directory.Change, 10_000)}
	d.OnChange(func(c directory.Change) { r.changes <- c })
	testkit.Must(t, source.Start(t.Context(), d))
	t.Cleanup(func() {
		testkit.Must(t, d.Stop(context.Background()))
		testkit.Must(t, source.Stop(context.Background()))
		testkit.Must(t, source.Stop(context.Background()))
	})
	return r
}

// waitForNotifications returns when the source receives them, and all earlier ones have arrived.
func (f *fixture) waitForNotifications() {
	f.t.Helper()
	testkit.Eventually(f.t, "a notification arrives", func() bool {
		testkit.Must(f.t, f.backend.Notify(`{"user":"first"}`))
		return len(f.changes) > 0
	})
	testkit.Must(f.t, f.backend.Notify(`{"user":"last"}`))
	for f.next().User != "last" {
	}
}

// waitForResync waits for a change that invalidates everything.
func (f *fixture) waitForResync() {
	f.t.Helper()
	for !f.next().Everything() {
	}
}

// next waits for the next reported change.
func (f *fixture) next() directory.Change {
	f.t.Helper()
	select {
	case c := <-f.changes:
		return c
	case <-time.After(time.Minute):
		f.t.Fatal("no change was reported within a minute")
		return directory.Change{}
	}
}

// drain discards the changes reported so far.
func (f *fixture) drain() {
	for len(f.changes) > 0 {
		<-f.changes
	}
}
