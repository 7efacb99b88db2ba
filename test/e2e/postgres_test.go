//go:build e2e

package e2e

import (
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// Changes rows while clients are connected, using the setup from
// docs/how-to/external-directory.md.
func TestPostgresDirectoryControlsAccess(t *testing.T) {
	t.Parallel()
	d := newPostgresFixture(t)
	d.exec("insert into conversations values ('c1'), ('c2'), ('c3')")
	d.exec("insert into members values ('c1', 'alice'), ('c2', 'alice'), ('c3', 'bob')")
	d.exec("insert into categories values ('c1', 'render')")
	alice := d.connect("alice")
	for _, subject := range []string{"status.c1.render", "status.c2.engine"} {
		if refused := alice.subscribe(subject); refused != "" {
			t.Fatal(refused)
		}
	}
	d.wantDelivery(alice, "status.c1.render")
	d.wantDelivery(alice, "status.c2.engine")
	wantContains(t, "another user's", alice.subscribe("status.c3.tool"), `Subscription to "status.c3.tool"`, `"c3" is not found or not yours`)

	d.exec("insert into members values ('c3', 'alice')")
	testkit.Eventually(t, "an inserted row grants access", func() bool { return alice.subscribe("status.c3.tool") == "" })
	d.wantDelivery(alice, "status.c3.tool")
	d.exec("delete from members where conversation = 'c1' and user_id = 'alice'")
	alice.wantError(`Subscription to "status.c1.render"`, `your access to conversation "c1" has ended`)
	d.wantDelivery(alice, "status.c2.engine") // the connection is still open

	d.pg.Down()
	bob := d.connect("bob")
	bob.send(t, "SUB status.c1.engine 0\r\n")    // blocks until the database is back
	publishTexts(t, d.s, "status.c3.tool", "hi") // may wait until then too
	d.pg.Up()
	alice.wantStatus("status.c3.tool")
	d.exec("delete from members where conversation = 'c2' and user_id = 'alice'")
	alice.wantError(`Subscription to "status.c2.engine"`, `your access to conversation "c2" has ended`)
	d.exec("insert into members values ('c1', 'bob')")
	testkit.Eventually(t, "the database is queried again", func() bool { return bob.subscribe("status.c1.engine") == "" })
	d.wantDelivery(alice, "status.c3.tool")
	if _, err := serviceJetStream(t, d.s).Publish("status.c9.engine", []byte(`{"text":"hi"}`)); err == nil || !strings.Contains(err.Error(), "c9") {
		t.Errorf("publish to an unknown conversation: %v", err)
	}
}

func TestConversationCommandsWithPostgresDirectory(t *testing.T) {
	t.Parallel()
	d := newPostgresFixture(t)
	d.exec("insert into conversations values ('c1')")
	d.exec("insert into members values ('c1', 'alice')")
	for _, args := range [][]string{{"conversation", "create", "c2", "--owner", "bob"}, {"conversation", "add", "c1", "--member", "bob"}} {
		if r := d.s.command(t, "", args...); r.code == 0 || !strings.Contains(r.err, "managed in an external directory") {
			t.Errorf("%v: %+v", args, r)
		}
	}
	wantContains(t, "list", d.s.run(t, "conversation", "list", "--owner", "alice"), "c1")
	wantContains(t, "why", d.s.run(t, "why", "--user", "alice", "--subject", "status.c1.engine"), "c1")
	if show := d.s.run(t, "conversation", "show", "c1"); strings.Contains(show, "0001-") || !strings.Contains(show, "engine") {
		t.Errorf("show prints\n%s", show)
	}
	if text := strings.TrimSpace(d.s.run(t, "conversation", "show", "c1", "--json")); !strings.HasPrefix(text, `{"id":"c1","subscribers":`) {
		t.Errorf("show --json prints fields that the directory does not provide: %s", text)
	}

	publishTexts(t, d.s, "status.c1.engine", "hi")
	if r := d.s.command(t, "", "conversation", "delete", "c1"); r.code == 0 || !strings.Contains(r.err, "still exists") {
		t.Errorf("delete while the row exists: %+v", r)
	}
	d.exec("delete from conversations where id = 'c1'")
	wantContains(t, "delete", d.s.run(t, "conversation", "delete", "c1"), "deleted c1 and its statuses (1)")
}
