//go:build e2e

package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestRemovalAppliesToEquivalentIDForms(t *testing.T) {
	t.Parallel()
	const id = "5b2fd4a6-9f8c-4d0e-8a1b-3c6d7e8f9a0b"
	pg := pgtest.Start(t)
	for _, c := range []struct{ name, columns, row, user, conversation, notify, removal string }{
		{"uuid", "user_id text, conversation uuid", "'alice', '" + id + "'", "alice", strings.ToUpper(strings.ReplaceAll(id, "-", "")), "'conversation', 'conversation'", "delete from members"},
		{"citext", "user_id citext, conversation bigint", "'Alice@example.com', 7", "alice@EXAMPLE.com", "007", "'user', 'user_id'", "update members set user_id = 'bob'"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			writePrivate(t, dir, map[string]string{"statuswire.conf": `directory { kind: postgres, listen: statuswire, timeout: 10s
				url: "` + pg.Database(t, c.name) + `"
				access: "select exists(select 1 from members where user_id = $1 and conversation = $2)" }`})
			function, _, _ := strings.Cut(docCodeBlock(t, "how-to/external-directory.md", "create trigger"), "create trigger")
			pg.Exec(t, c.name, "create extension citext; create table members ("+c.columns+"); insert into members values ("+c.row+");"+function+
				"create trigger statuswire after update or delete on members for each row execute function statuswire_changed("+c.notify+")")
			d := directoryFixture{t: t, s: startStatuswire(t, "--config", filepath.Join(dir, "statuswire.conf"))}
			testkit.Eventually(t, "notifications arrive", func() bool { return strings.Contains(metricsText(t, d.s), "\nstatuswire_directory_polling 0\n") })
			subject := "status." + c.conversation + ".engine"
			wantContains(t, "another user", d.connect("mallory").subscribe(subject), "not found or not yours")
			member := d.connect(c.user)
			member.mustSubscribe(subject)
			d.wantDelivery(member, subject)
			pg.Exec(t, c.name, c.removal)
			member.wantError(subject, "has ended")
		})
	}
}

func TestPgBouncerInTransactionMode(t *testing.T) {
	t.Parallel()
	d := directoryFixture{t: t, pg: pgtest.Start(t)}
	d.pg.Database(t, "team")
	d.exec(directorySchema + docCodeBlock(t, "how-to/external-directory.md", "create trigger"))
	d.exec("insert into conversations values ('c1'); insert into members values ('c1', 'alice')")
	url := d.pg.Pooler(t, "team", "pool_mode = transaction", "default_pool_size = 1")
	dir := t.TempDir()
	writePrivate(t, dir, map[string]string{
		"pg.url":          url + "\r\n",
		"statuswire.conf": strings.Replace(docCodeBlock(t, "how-to/external-directory.md", "kind: postgres"), "kind: postgres", "kind: postgres\ntimeout: 10s", 1),
	})
	config := filepath.Join(dir, "statuswire.conf")
	d.s = startStatuswire(t, "--config", config)
	if r := runCLI(t, d.s.Bin, "", "check", "--connect", "--config", config); r.code != 1 || !strings.Contains(r.err, "listen_url_file") {
		t.Errorf("check: %+v", r)
	}
	alice := d.connect("alice")
	alice.mustSubscribe("status.c1.engine")
	d.wantDelivery(alice, "status.c1.engine")

	app, err := pgx.Connect(t.Context(), url+"&default_query_exec_mode=simple_protocol")
	if err != nil {
		t.Fatal(err)
	}
	defer app.Close(t.Context())
	if _, err := app.Exec(t.Context(), "delete from members"); err != nil {
		t.Fatalf("the application cannot write: %v", err)
	}
	removed := time.Now()
	d.wantUnreportedEnd(alice, "status.c1.engine")
	t.Logf("the subscription ended after %v", time.Since(removed))
	wantContains(t, "metrics", metricsText(t, d.s), "\nstatuswire_directory_polling 1\n")
	testkit.Eventually(t, "the log names the pooler", func() bool { return strings.Contains(d.s.Log(), "pooler in transaction mode") })
}
