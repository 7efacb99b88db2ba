package directorytest

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// Answers is what the server asks of a directory, wherever that is.
type Reader interface {
	Admits(context.Context, status.ConversationID, status.UserID) (bool, error)
	Categories(context.Context, status.ConversationID) ([]status.Category, error)
	OfUser(context.Context, status.UserID, int) ([]status.ConversationID, error)
}

// Content is what a directory has, changed in the way of its kind.
type Content interface {
	// Put adds a conversation with these categories, Delete takes one away.
	Put(id status.ConversationID, categories ...string)
	Delete(id status.ConversationID)
	// Admit lets the user see a conversation that is there, Expel no longer.
	Grant(id status.ConversationID, user status.UserID)
	Revoke(id status.ConversationID, user status.UserID)
}

// RunAnswers runs the suite of every directory, the server's own and a team's: the same
// questions have the same answers, also when the content changes. open returns a directory
// that has been started, with nothing in it.
func RunReader(t *testing.T, open func(t *testing.T) (Reader, Content)) {
	t.Run("it says who may see what, and what there is", func(t *testing.T) {
		d, content := open(t)
		fill(content)
		r := readerChecker{d, t}
		r.wantAdmits("c1", "alice", true)
		r.wantAdmits("c1", "bob", true)
		r.wantAdmits("c2", "bob", false)
		r.wantAdmits("nope", "alice", false)
		for _, unusual := range []status.UserID{"' or true --", `a"b\c`, "alice ", "*", "Zoë <z@x>"} {
			r.wantAdmits("c1", unusual, false)
		}
		content.Grant("c1", "Zoë <z@x>")
		testkit.Eventually(r.t, "a user with an odd name is let in", r.admits("c1", "Zoë <z@x>", true))
		all, err := r.Categories(t.Context(), "c1")
		if want := append(status.DefaultCategories(), "render"); err != nil || !slices.Equal(all, want) {
			t.Errorf("categories are %v, %v, want %v", all, err, want)
		}
		_, err = r.Categories(t.Context(), "nope")
		wantErr(t, err, directory.ErrNotFound)
		ids, err := r.OfUser(t.Context(), "alice", 10)
		if slices.Sort(ids); err != nil || !slices.Equal(ids, []status.ConversationID{"c1", "c2"}) {
			t.Errorf("alice has %v, %v", ids, err)
		}
		if ids, err := r.OfUser(t.Context(), "alice", 1); err != nil || len(ids) != 1 {
			t.Errorf("the first one of alice is %v, %v", ids, err)
		}
	})
	t.Run("a change that ends access and one that begins it are felt", func(t *testing.T) {
		d, content := open(t)
		fill(content)
		r := readerChecker{d, t}
		for range 3 {
			r.wantAdmits("c1", "bob", true)
			r.wantAdmits("c1", "carol", false)
			content.Revoke("c1", "bob")
			testkit.Eventually(r.t, "who is taken out is out", r.admits("c1", "bob", false))
			content.Grant("c1", "carol")
			testkit.Eventually(r.t, "who is let in is in", r.admits("c1", "carol", true))
			content.Revoke("c1", "carol")
			content.Grant("c1", "bob")
			testkit.Eventually(r.t, "and back", func() bool { return r.admits("c1", "bob", true)() && r.admits("c1", "carol", false)() })
		}
		if _, err := r.Categories(t.Context(), "c2"); err != nil {
			t.Error(err)
		}
		content.Delete("c2")
		testkit.Eventually(r.t, "a conversation that is deleted is gone", func() bool {
			_, err := r.Categories(t.Context(), "c2")
			return errors.Is(err, directory.ErrNotFound)
		})
	})
}

// fill puts in what the suites ask for: alice is in c1 and c2, bob in c1.
func fill(content Content) {
	content.Put("c1", "render", "engine")
	content.Put("c2")
	content.Grant("c1", "alice")
	content.Grant("c1", "bob")
	content.Grant("c2", "alice")
}

// answers are those of a directory, and what t wants of them.
type readerChecker struct {
	Reader
	t *testing.T
}

func (r readerChecker) wantAdmits(c status.ConversationID, u status.UserID, want bool) {
	r.t.Helper()
	if got, err := r.Admits(r.t.Context(), c, u); err != nil || got != want {
		r.t.Errorf("Admits(%s, %s) is %v, %v, want %v", c, u, got, err, want)
	}
}

func (r readerChecker) admits(c status.ConversationID, u status.UserID, want bool) func() bool {
	return func() bool {
		got, err := r.Admits(r.t.Context(), c, u)
		return err == nil && got == want
	}
}

func (r readerChecker) unavailable(c status.ConversationID, u status.UserID) func() bool {
	return func() bool {
		_, err := r.Admits(r.t.Context(), c, u)
		return errors.Is(err, directory.ErrUnavailable)
	}
}
