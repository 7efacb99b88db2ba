// Package directorytest holds the conformance suites for directory implementations: RunReader
// for all, Run for writable directories and RunExternal for external ones.
package directorytest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Directory is the writable directory that Run tests.
type Directory interface {
	Start(context.Context) error
	Stop(context.Context) error
	OnChange(func(directory.Change))
	Conversation(context.Context, status.ConversationID) (directory.Conversation, error)
	OfUser(context.Context, status.UserID, int) ([]status.ConversationID, error)
	List(context.Context, status.UserID) ([]directory.Conversation, error)
	Page(ctx context.Context, owner status.UserID, after status.ConversationID, limit int) ([]directory.Conversation, error)
	Create(context.Context, directory.Conversation) error
	AddMember(context.Context, status.ConversationID, ...status.UserID) (directory.Conversation, error)
	RemoveMember(context.Context, status.ConversationID, ...status.UserID) (directory.Conversation, error)
	AddCategory(context.Context, status.ConversationID, ...status.Category) (directory.Conversation, error)
	RetireCategory(context.Context, status.ConversationID, ...status.Category) (directory.Conversation, error)
	Delete(context.Context, status.ConversationID) error
	WasDeleted(context.Context, status.ConversationID) (bool, error)
	Import(context.Context, []directory.Conversation) []directory.Outcome
}

// Run runs the suite for writable directories. open returns a directory that is not started.
// Calls with the same t must share one store, and a write through one instance must be visible
// to the other within a second.
func Run(t *testing.T, open func(t *testing.T) Directory) {
	t.Run("conversation is readable when Create returns", func(t *testing.T) {
		d := openStarted(t, open)
		for i := range 50 {
			c := conversation(i)
			testkit.Must(t, d.Create(t.Context(), c))
			got, err := d.Conversation(t.Context(), c.ID)
			testkit.Must(t, err)
			if !got.Equal(c.Normalized()) {
				t.Fatalf("got %+v, want %+v", got, c)
			}
			if got.Created.IsZero() || time.Since(got.Created) > time.Minute || got.Created.Location() != time.UTC {
				t.Fatalf("created at %v", got.Created)
			}
		}
	})
	t.Run("duplicate create fails", func(t *testing.T) {
		d := openStarted(t, open)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}))
		wantErr(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "mallory"}), directory.ErrExists)
		wantOwner(t, d, "c1", "alice")
	})
	t.Run("an invalid conversation is refused", func(t *testing.T) {
		d := openStarted(t, open)
		wantErr(t, d.Create(t.Context(), directory.Conversation{ID: "c1"}), directory.ErrInvalid)
		wantErr(t, d.Create(t.Context(), directory.Conversation{ID: "c.1", Owner: "alice"}), directory.ErrInvalid)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}))
		_, err := d.AddMember(t.Context(), "c1", "")
		wantErr(t, err, directory.ErrInvalid)
		_, err = d.AddMember(t.Context(), "c.*", "bob")
		wantErr(t, err, directory.ErrInvalid)
	})
	t.Run("unknown conversation is not found", func(t *testing.T) {
		d := openStarted(t, open)
		_, err := d.Conversation(t.Context(), "nope")
		wantErr(t, err, directory.ErrNotFound)
		_, err = d.AddMember(t.Context(), "nope", "bob")
		wantErr(t, err, directory.ErrNotFound)
		_, err = d.RemoveMember(t.Context(), "nope", "bob")
		wantErr(t, err, directory.ErrNotFound)
		wantErr(t, d.Delete(t.Context(), "nope"), directory.ErrNotFound)
		if deleted, err := d.WasDeleted(t.Context(), "nope"); deleted || err != nil {
			t.Errorf("was deleted: %v, %v", deleted, err)
		}
	})
	t.Run("adding and removing members is idempotent", func(t *testing.T) {
		d := openStarted(t, open)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}))
		for range 2 {
			c, err := d.AddMember(t.Context(), "c1", "bob")
			testkit.Must(t, err)
			wantMembers(t, c, "bob")
		}
		_, err := d.AddMember(t.Context(), "c1", "alice")
		testkit.Must(t, err)
		wantOfUser(t, d, "bob", "c1")
		for range 2 {
			c, err := d.RemoveMember(t.Context(), "c1", "bob")
			testkit.Must(t, err)
			wantMembers(t, c)
		}
		wantOfUser(t, d, "bob")
		_, err = d.RemoveMember(t.Context(), "c1", "alice")
		wantErr(t, err, directory.ErrOwner)
		wantOwner(t, d, "c1", "alice")
	})
	t.Run("category changes are idempotent and keep the defaults", func(t *testing.T) {
		d := openStarted(t, open)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice", Categories: []status.Category{"render"}}))
		wantCategories := func(c directory.Conversation, err error, want ...status.Category) {
			t.Helper()
			testkit.Must(t, err)
			known, err := d.Conversation(t.Context(), "c1")
			testkit.Must(t, err)
			if !slices.Equal(c.Categories, want) || !known.Equal(c) {
				t.Fatalf("categories are %v, known %v, want %v", c.Categories, known.Categories, want)
			}
		}
		for range 2 {
			c, err := d.AddCategory(t.Context(), "c1", "deploy")
			wantCategories(c, err, "render", "deploy")
		}
		c, err := d.AddCategory(t.Context(), "c1", "engine")
		wantCategories(c, err, "render", "deploy")
		for range 2 {
			c, err := d.RetireCategory(t.Context(), "c1", "render")
			wantCategories(c, err, "deploy")
		}
		_, err = d.RetireCategory(t.Context(), "c1", "engine")
		wantErr(t, err, directory.ErrInvalid)
		for _, change := range []func(context.Context, status.ConversationID, ...status.Category) (directory.Conversation, error){d.AddCategory, d.RetireCategory} {
			_, err := change(t.Context(), "c1", "Deploy")
			wantErr(t, err, directory.ErrInvalid)
			_, err = change(t.Context(), "nope", "deploy")
			wantErr(t, err, directory.ErrNotFound)
		}
		for i := 1; i < directory.MaxCustomCategories; i++ {
			_, err := d.AddCategory(t.Context(), "c1", status.Category(fmt.Sprintf("more%d", i)))
			testkit.Must(t, err)
		}
		_, err = d.AddCategory(t.Context(), "c1", "toomany")
		wantErr(t, err, directory.ErrInvalid)
	})
	t.Run("the 1,001st member is refused", func(t *testing.T) {
		d := openStarted(t, open)
		c := directory.Conversation{ID: "c1", Owner: "alice"}
		for i := range directory.MaxMembers {
			c.Members = append(c.Members, longUser(i))
		}
		testkit.Must(t, d.Create(t.Context(), c))
		_, err := d.AddMember(t.Context(), "c1", "bob")
		wantErr(t, err, directory.ErrInvalid)
		got, err := d.Conversation(t.Context(), "c1")
		testkit.Must(t, err)
		if len(got.Members) != directory.MaxMembers {
			t.Errorf("%d members", len(got.Members))
		}
	})
	t.Run("deleted conversation can be created again", func(t *testing.T) {
		d := openStarted(t, open)
		for i := range 3 {
			owner := status.UserID(fmt.Sprintf("owner%d", i))
			testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: owner, Members: []status.UserID{"bob"}}))
			wantOwner(t, d, "c1", owner)
			testkit.Must(t, d.Delete(t.Context(), "c1"))
			_, err := d.Conversation(t.Context(), "c1")
			wantErr(t, err, directory.ErrNotFound)
			wantOfUser(t, d, owner)
			wantOfUser(t, d, "bob")
			if deleted, err := d.WasDeleted(t.Context(), "c1"); !deleted || err != nil {
				t.Errorf("was deleted: %v, %v", deleted, err)
			}
			wantErr(t, d.Delete(t.Context(), "c1"), directory.ErrNotFound)
		}
	})
	t.Run("lists are sorted and filtered by owner or member", func(t *testing.T) {
		d := openStarted(t, open)
		for _, id := range []status.ConversationID{"b", "a", "C", "d_1", "c"} {
			testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: id, Owner: "alice"}))
		}
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "aa", Owner: "bob", Members: []status.UserID{"alice"}}))
		wantList(t, d, "", "C", "a", "aa", "b", "c", "d_1")
		wantList(t, d, "alice", "C", "a", "b", "c", "d_1")
		wantList(t, d, "bob", "aa")
		wantList(t, d, "nobody")
		wantOfUser(t, d, "alice", "C", "a", "aa", "b", "c", "d_1")
		ids, err := d.OfUser(t.Context(), "alice", 2)
		testkit.Must(t, err)
		if !slices.Equal(ids, []status.ConversationID{"C", "a"}) {
			t.Errorf("the first two are %v", ids)
		}
		testkit.Must(t, d.Delete(t.Context(), "b"))
		wantList(t, d, "", "C", "a", "aa", "c", "d_1")
		var paged []status.ConversationID
		for after := status.ConversationID(""); ; {
			page, err := d.Page(t.Context(), "", after, 2)
			testkit.Must(t, err)
			if len(page) == 0 {
				break
			}
			for _, c := range page {
				paged = append(paged, c.ID)
			}
			after = page[len(page)-1].ID
		}
		if !slices.Equal(paged, []status.ConversationID{"C", "a", "aa", "c", "d_1"}) {
			t.Errorf("by pages: %v", paged)
		}
	})
	t.Run("import reports created, updated and unchanged", func(t *testing.T) {
		d := openStarted(t, open)
		created := time.Date(2024, 1, 19, 12, 0, 0, 0, time.UTC)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "same", Owner: "alice", Members: []status.UserID{"bob", "carol"}, Created: created}))
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "other", Owner: "alice", Created: created}))
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "was", Owner: "alice"}))
		testkit.Must(t, d.Delete(t.Context(), "was"))
		outcomes := d.Import(t.Context(), []directory.Conversation{
			{ID: "new", Owner: "alice"},
			{ID: "same", Owner: "alice", Members: []status.UserID{"carol", "bob"}},
			{ID: "other", Owner: "bob", Categories: []status.Category{"render"}},
			{ID: "bad"},
			{ID: "was", Owner: "bob"},
			{ID: "new", Owner: "carol"},
			{ID: "new", Owner: "carol"},
		})
		want := []directory.Result{directory.Created, directory.Unchanged, directory.Updated, directory.Failed, directory.Created, directory.Updated, directory.Unchanged}
		for i, o := range outcomes {
			if o.Result != want[i] || (o.Err != nil) != (want[i] == directory.Failed) {
				t.Errorf("outcome %d is %v, %v, want %v", i, o.Result, o.Err, want[i])
			}
		}
		wantErr(t, outcomes[3].Err, directory.ErrInvalid)
		wantOwner(t, d, "new", "carol")
		wantOwner(t, d, "was", "bob")
		c, err := d.Conversation(t.Context(), "other")
		testkit.Must(t, err)
		if c.Owner != "bob" || !c.Created.Equal(created) {
			t.Errorf("other is %+v", c)
		}
		wantOfUser(t, d, "alice", "same")
		wantList(t, d, "", "new", "other", "same", "was")
	})
	t.Run("concurrent writers lose no updates", func(t *testing.T) {
		d := open(t)
		e := open(t)
		start(t, d)
		start(t, e)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}))
		testkit.Eventually(t, "the conversation exists", func() bool { _, err := e.Conversation(t.Context(), "c1"); return err == nil })
		var writers sync.WaitGroup
		for i := range 20 {
			for n, to := range []Directory{d, e} {
				writers.Go(func() {
					if _, err := to.AddMember(t.Context(), "c1", status.UserID(fmt.Sprintf("u%d-%d", n, i))); err != nil {
						t.Error(err)
					}
				})
			}
		}
		writers.Wait()
		testkit.Eventually(t, "both instances have all members", func() bool {
			a, _ := d.Conversation(t.Context(), "c1")
			b, _ := e.Conversation(t.Context(), "c1")
			return len(a.Members) == 40 && a.Equal(b)
		})
	})
	t.Run("only one concurrent create succeeds", func(t *testing.T) {
		d := open(t)
		e := open(t)
		start(t, d)
		start(t, e)
		for i := range 20 {
			id := status.ConversationID(fmt.Sprintf("c%d", i))
			results := make(chan error, 2)
			for _, by := range []Directory{d, e} {
				go func() { results <- by.Create(t.Context(), directory.Conversation{ID: id, Owner: "alice"}) }()
			}
			one := <-results
			two := <-results
			if (one == nil) == (two == nil) {
				t.Errorf("%s: %v and %v", id, one, two)
			}
			wantErr(t, errors.Join(one, two), directory.ErrExists)
		}
	})
	t.Run("changes are reported in order, after they are visible", func(t *testing.T) {
		d := open(t)
		e := open(t)
		start(t, d)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "before", Owner: "alice"}))
		var mu sync.Mutex
		var reported []status.ConversationID
		seen := map[status.ConversationID]bool{}
		e.OnChange(func(c directory.Change) {
			_, err := e.Conversation(context.Background(), c.Conversation)
			mu.Lock()
			defer mu.Unlock()
			reported = append(reported, c.Conversation)
			seen[c.Conversation] = err == nil
		})
		start(t, e)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}))
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c2", Owner: "alice"}))
		// The bucket keeps one revision of a key, so a watch that lags sees two changes as one.
		testkit.Eventually(t, "both creations are reported", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(reported) == 2
		})
		_, err := d.AddMember(t.Context(), "c1", "bob")
		testkit.Must(t, err)
		_, err = d.AddMember(t.Context(), "c1", "bob")
		testkit.Must(t, err)
		testkit.Must(t, d.Delete(t.Context(), "c2"))
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "last", Owner: "alice"}))
		testkit.Eventually(t, "the last change is reported", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(reported) > 0 && reported[len(reported)-1] == "last"
		})
		mu.Lock()
		defer mu.Unlock()
		if want := []status.ConversationID{"c1", "c2", "c1", "c2", "last"}; !slices.Equal(reported, want) {
			t.Errorf("told %v, want %v", reported, want)
		}
		if !seen["c1"] || seen["c2"] || !seen["last"] {
			t.Errorf("visibility when reported: %v", seen)
		}
	})
	t.Run("a listener may write", func(t *testing.T) {
		d := open(t)
		done := make(chan error, 1)
		d.OnChange(func(c directory.Change) {
			if c.Conversation == "c1" {
				done <- d.Create(context.Background(), directory.Conversation{ID: "c2", Owner: "alice"})
			}
		})
		start(t, d)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}))
		testkit.Must(t, <-done)
	})
	t.Run("data survives a restart", func(t *testing.T) {
		d := openStarted(t, open)
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice", Members: []status.UserID{"Zoë <z@x>"}, Categories: []status.Category{"render"}}))
		testkit.Must(t, d.Create(t.Context(), directory.Conversation{ID: "c2", Owner: "alice"}))
		testkit.Must(t, d.Delete(t.Context(), "c2"))
		before, err := d.Conversation(t.Context(), "c1")
		testkit.Must(t, err)
		testkit.Must(t, d.Stop(t.Context()))
		e := openStarted(t, open)
		after, err := e.Conversation(t.Context(), "c1")
		testkit.Must(t, err)
		if !after.Equal(before) || !after.Created.Equal(before.Created) {
			t.Errorf("before %+v, after %+v", before, after)
		}
		wantList(t, e, "", "c1")
	})
	t.Run("Stop is idempotent and later writes fail", func(t *testing.T) {
		unstarted := open(t)
		testkit.Must(t, unstarted.Stop(t.Context()))
		wantErr(t, unstarted.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}), directory.ErrUnavailable)
		d := openStarted(t, open)
		testkit.Must(t, d.Stop(t.Context()))
		testkit.Must(t, d.Stop(t.Context()))
		wantErr(t, d.Create(t.Context(), directory.Conversation{ID: "c1", Owner: "alice"}), directory.ErrUnavailable)
	})
	t.Run("write with a canceled context fails", func(t *testing.T) {
		d := openStarted(t, open)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		wantErr(t, d.Create(ctx, directory.Conversation{ID: "c1", Owner: "alice"}), context.Canceled)
	})
}
