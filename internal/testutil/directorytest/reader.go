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

// Reader is the read-only interface that the server needs from any directory.
type Reader interface {
	Admits(context.Context, status.ConversationID, status.UserID) (bool, error)
	Categories(context.Context, status.ConversationID) ([]status.Category, error)
	OfUser(context.Context, status.UserID, int) ([]status.ConversationID, error)
}

// Content modifies a directory's data, in the way that its implementation requires.
type Content interface {
	// Put adds a conversation with the given categories. Delete removes one.
	Put(id status.ConversationID, categories ...string)
	Delete(id status.ConversationID)
	// Grant gives the user access to an existing conversation. Revoke removes the access.
	Grant(id status.ConversationID, user status.UserID)
	Revoke(id status.ConversationID, user status.UserID)
}

// RunReader runs the suite that every directory must pass, built-in or external. It checks
// query results before and after the content changes. open returns a started, empty directory.
func RunReader(t *testing.T, open func(t *testing.T) (Reader, Content)) {
	t.Run("access, categories and conversations of a user", func(t *testing.T) {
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
		testkit.Eventually(r.t, "a user with an unusual name has access", r.admits("c1", "Zoë <z@x>", true))
		all, err := r.Categories(t.Context(), "c1")
		if want := append(status.DefaultCategories(), "render"); err != nil || !slices.Equal(all, want) {
			t.Errorf("categories are %v, %v, want %v", all, err, want)
		}
		_, err = r.Categories(t.Context(), "nope")
		wantErr(t, err, directory.ErrNotFound)
		ids, err := r.OfUser(t.Context(), "alice", 10)
		slices.Sort(ids)
		if err != nil || !slices.Equal(ids, []status.ConversationID{"c1", "c2"}) {
			t.Errorf("alice has %v, %v", ids, err)
		}
		if ids, err := r.OfUser(t.Context(), "alice", 1); err != nil || len(ids) != 1 {
			t.Errorf("alice's conversations with limit 1: %v, %v", ids, err)
		}
	})
	t.Run("granting and revoking access take effect", func(t *testing.T) {
		d, content := open(t)
		fill(content)
		r := readerChecker{d, t}
		for range 3 {
			r.wantAdmits("c1", "bob", true)
			r.wantAdmits("c1", "carol", false)
			content.Revoke("c1", "bob")
			testkit.Eventually(r.t, "the removed user has no access", r.admits("c1", "bob", false))
			content.Grant("c1", "carol")
			testkit.Eventually(r.t, "the added user has access", r.admits("c1", "carol", true))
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

// fill adds the suites' test data: alice is in c1 and c2, and bob is in c1.
func fill(content Content) {
	content.Put("c1", "render", "engine")
	content.Put("c2")
	content.Grant("c1", "alice")
	content.Grant("c1", "bob")
	content.Grant("c2", "alice")
}

// readerChecker adds test assertions to a Reader.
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
