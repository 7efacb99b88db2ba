//go:build integration

package external_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestAdminViewIsReadOnly(t *testing.T) {
	server := pgtest.Start(t)
	url := server.Database(t, "team")
	server.Exec(t, "team", "create table members (c text, u text)")
	server.Exec(t, "team", "insert into members select 'c' || i, 'alice' from generate_series(1, 5) i")
	opts := external.Options{Kind: external.Postgres, Postgres: postgres.Options{
		URL: url, Access: "select 1 from members where u = $1 and c = $2",
		Conversation: "select 1 from members where c = $1", Categories: "select 'render' from members where c = $1",
		ConversationsOf: "select c from members where u = $1 order by c desc",
	}}
	d, err := external.New(opts, slog.New(slog.DiscardHandler))
	testkit.Must(t, err)
	testkit.Must(t, d.Check(t.Context()))
	testkit.Must(t, d.Start(t.Context()))
	defer func() { testkit.Must(t, d.Stop(t.Context())) }()

	c, err := d.Conversation(t.Context(), "c1")
	if err != nil || c.ID != "c1" || c.Owner != "" || !slices.Equal(c.Categories, []status.Category{"render"}) {
		t.Errorf("c1 is %+v, %v", c, err)
	}
	if _, err := d.Conversation(t.Context(), "nope"); !errors.Is(err, directory.ErrNotFound) {
		t.Errorf("got %v", err)
	}
	for after, want := range map[status.ConversationID][]status.ConversationID{"": {"c5", "c4"}, "c4": {"c3", "c2"}, "c2": {"c1"}, "c1": nil} {
		list, err := d.Page(t.Context(), "alice", after, 2)
		testkit.Must(t, err)
		var ids []status.ConversationID
		for _, c := range list {
			ids = append(ids, c.ID)
		}
		if !slices.Equal(ids, want) {
			t.Errorf("after %q: %v, want %v", after, ids, want)
		}
	}
	_, all := d.Page(t.Context(), "", "", 2)
	_, added := d.AddMember(t.Context(), "c1", "bob")
	_, removed := d.RemoveMember(t.Context(), "c1", "alice")
	_, addCategoryErr := d.AddCategory(t.Context(), "c1", "audio")
	_, retireCategoryErr := d.RetireCategory(t.Context(), "c1", "render")
	created, deleted := d.Create(t.Context(), directory.Conversation{ID: "c9", Owner: "alice"}), d.Delete(t.Context(), "c1")
	for op, err := range map[string]error{"list all": all, "add member": added, "remove member": removed, "add category": addCategoryErr,
		"retire category": retireCategoryErr, "create": created, "delete": deleted, "an import": d.Import(t.Context(), make([]directory.Conversation, 1))[0].Err} {
		if !errors.Is(err, status.ErrBadRequest) || !strings.Contains(err.Error(), "directory { kind: postgres }") {
			t.Errorf("%s: %v", op, err)
		}
	}
	server.Exec(t, "team", "delete from members where c = 'c1'")
	testkit.Must(t, d.Delete(t.Context(), "c1")) // allowed once it is deleted externally
	server.Down()
	if err := d.Delete(t.Context(), "c2"); !errors.Is(err, directory.ErrUnavailable) {
		t.Errorf("Delete with the database down: %v", err)
	}
	if wasDeleted, err := d.WasDeleted(t.Context(), "c1"); wasDeleted || err != nil {
		t.Errorf("got %v, %v", wasDeleted, err)
	}
}
