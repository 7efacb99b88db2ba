package directorytest

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Source is a team's own directory as the server asks it.
type Source interface {
	cache.Source
	Start(context.Context, directory.Heard) error
	Stop(context.Context) error
}

// Team has a directory of its own: what is in it, and what answers for it. Whatever
// changes in it is told, unless it is down.
type Backend interface {
	// Source returns a source that asks the team. It is not started.
	Source(t *testing.T) Source
	Content
	// Tell tells of a change in these words, and returns the answer if it is an error. Where
	// tellers get no answer there is none.
	Notify(text string) error
	// Down has nothing answer and nothing be told. Up brings it back. What meanwhile
	// changes is there then, and may not have been told.
	Down()
	Up(whileDown func())
	// HoldSlow blocks the access checks for Slow until release is called.
	HoldSlow() (release func())
}

// Slow is the conversation whose access checks Team.HoldSlow blocks.
const Slow status.ConversationID = "slow"

// Tellers says what becomes of a change that cannot be read. It is the one thing in which
// directories of a team's own differ.
type NotifyMode string

const (
	// Unanswered are those who never learn what became of a change. It may have been about
	// anything, so everything is looked at again.
	Unacknowledged NotifyMode = "unanswered"
	// Answered are those who are told what is wrong with a change, and can mend it. It
	// changes nothing: a slip that is made each time would have everything looked at each time.
	Acknowledged NotifyMode = "answered"
)

// RunTeam runs the suite of directories that are a team's own, RunAnswers with it. open returns a team with
// nothing in it; what it returns for one t is gone after it.
func RunExternal(t *testing.T, mode NotifyMode, open func(t *testing.T) Backend) {
	RunReader(t, func(t *testing.T) (Reader, Content) {
		backend := open(t)
		r := startFixture(t, backend, cache.Options{})
		r.waitForResync()
		return r, backend
	})
	t.Run("a slow answer holds up nobody else", func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{})
		r.backend.Put(Slow)
		r.backend.Grant(Slow, "alice")
		release := sync.OnceFunc(r.backend.HoldSlow())
		defer release()
		slow := make(chan error, 1)
		go func() {
			_, err := r.Admits(context.Background(), Slow, "alice")
			slow <- err
		}()
		for _, u := range []status.UserID{"u1", "u2", "u3", "u4", "u5"} {
			r.wantAdmits("c1", u, false)
		}
		r.wantAdmits("c1", "bob", true)
		select {
		case err := <-slow:
			t.Fatalf("the slow one was there first: %v", err)
		default:
		}
		release()
		testkit.Must(t, <-slow)
	})
	t.Run("away it lets in nobody new, and nothing is missed when it is back", func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{})
		r.wantAdmits("c1", "bob", true)
		if _, err := r.Categories(t.Context(), "c1"); err != nil {
			t.Fatal(err)
		}
		r.backend.Down()
		testkit.Eventually(r.t, "a new request gets a temporary error", r.unavailable("c2", "alice"))
		if _, err := r.Categories(t.Context(), "c1"); err != nil {
			t.Errorf("a service cannot publish any more to what was there a moment ago: %v", err)
		}
		r.backend.Up(func() { r.backend.Revoke("c1", "bob") })
		testkit.Eventually(r.t, "the change of meanwhile is in force", r.admits("c1", "bob", false))
		testkit.Eventually(r.t, "it answers again", r.admits("c2", "alice", true))
		r.backend.Grant("c2", "bob")
		testkit.Eventually(r.t, "and tells of changes again", r.admits("c2", "bob", true))
	})
	t.Run("away from the start it is waited for", func(t *testing.T) {
		backend := open(t)
		backend.Down()
		r := startFixture(t, backend, cache.Options{})
		testkit.Eventually(r.t, "a request gets a temporary error", r.unavailable("c1", "bob"))
		backend.Up(func() { fill(backend) })
		r.waitForResync()
		testkit.Eventually(r.t, "it answers", r.admits("c1", "bob", true))
	})
	t.Run("who could see it lately still can while it is away, if the settings say so", func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{LastGood: time.Hour, Heard: time.Nanosecond, Unheard: time.Nanosecond})
		r.wantAdmits("c1", "bob", true)
		r.backend.Down()
		testkit.Eventually(r.t, "a new request gets a temporary error", r.unavailable("c2", "alice"))
		r.wantAdmits("c1", "bob", true)
		r.backend.Up(func() {})
	})
	t.Run("categories that cannot be read are no answer", func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{})
		r.backend.Put("bad", "No Category!")
		_, err := r.Categories(t.Context(), "bad")
		wantErr(t, err, directory.ErrUnavailable)
		r.wantAdmits("c1", "bob", true)
	})
	t.Run("a change that cannot be read lets nobody in, and is not lost: tellers are "+string(mode), func(t *testing.T) {
		r := startFilled(t, open(t), cache.Options{})
		for _, text := range []string{"c1", `{"conversation":"a.b"}`, `{"other":1}`} {
			r.drain()
			err := r.backend.Notify(text)
			if (err != nil) != (mode == Acknowledged) {
				t.Errorf("who tells %s gets the answer %v", text, err)
			}
			if mode == Unacknowledged {
				r.waitForResync()
				continue
			}
			testkit.Must(t, r.backend.Notify(`{"user":"nobody"}`)) // changes are told in order
			if c := r.next(); c.User != "nobody" {
				t.Errorf("%s is refused, and changes %+v", text, c)
			}
		}
		testkit.Must(t, r.backend.Notify(`{}`))
		r.waitForResync()
		r.wantAdmits("c1", "bob", true)
		r.wantAdmits("c2", "bob", false)
	})
	t.Run("stopping twice, or without a start, is fine", func(t *testing.T) {
		backend := open(t)
		unstarted := backend.Source(t)
		testkit.Must(t, unstarted.Stop(t.Context()))
		testkit.Must(t, unstarted.Stop(t.Context()))
	})
}

// asked is a team's directory as the rest of the server sees it. A no is believed for an
// hour, and a yes for minutes: what differs sooner a change has told.
type fixture struct {
	readerChecker
	backend Backend
	changes chan directory.Change
}

// ask fills the team and returns when its changes are heard.
func startFilled(t *testing.T, backend Backend, opts cache.Options) *fixture {
	t.Helper()
	fill(backend)
	r := startFixture(t, backend, opts)
	r.waitForResync()
	return r
}

func startFixture(t *testing.T, backend Backend, opts cache.Options) *fixture {
	t.Helper()
	opts.Negative, opts.Timeout = time.Hour, 20*time.Second
	source := backend.Source(t)
	d, err := cache.New(source, opts)
	testkit.Must(t, err)
	r := &fixture{readerChecker: readerChecker{d, t}, backend: backend, changes: make(chan directory.Change, 10_000)}
	d.OnChange(func(c directory.Change) { r.changes <- c })
	testkit.Must(t, source.Start(t.Context(), d))
	t.Cleanup(func() {
		testkit.Must(t, d.Stop(context.Background()))
		testkit.Must(t, source.Stop(context.Background()))
		testkit.Must(t, source.Stop(context.Background()))
	})
	return r
}

// heard waits for a change of everything.
func (r *fixture) waitForResync() {
	r.t.Helper()
	for !r.next().Everything() {
	}
}

// next is the next change that is told.
func (r *fixture) next() directory.Change {
	r.t.Helper()
	select {
	case c := <-r.changes:
		return c
	case <-time.After(time.Minute):
		r.t.Fatal("no change is told within a minute")
		return directory.Change{}
	}
}

// drain forgets the changes that were told.
func (r *fixture) drain() {
	for len(r.changes) > 0 {
		<-r.changes
	}
}
