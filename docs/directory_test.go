//go:build integration

package docs_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/statuswire/statuswire/internal/testutil/pgtest"
)

var (
	applicationRow = regexp.MustCompile("(?m)^\\| (.+) \\| `(select 1 from ([a-z_.]+) .+)` \\|$")
	functionBlock  = regexp.MustCompile(`(?s)create or replace function statuswire_changed.*?end \$\$;`)
)

// recipeDatabase runs SQL, and collects the notifications that it causes.
type recipeDatabase struct {
	t        *testing.T
	conn     *pgx.Conn
	payloads []string
}

func newRecipeDatabase(t *testing.T, server *pgtest.Server, name string) *recipeDatabase {
	config, err := pgx.ParseConfig(server.Database(t, name))
	if err != nil {
		t.Fatal(err)
	}
	db := &recipeDatabase{t: t}
	config.OnNotification = func(_ *pgconn.PgConn, n *pgconn.Notification) {
		db.payloads = append(db.payloads, strings.ReplaceAll(n.Payload, " ", ""))
	}
	if db.conn, err = pgx.ConnectConfig(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.conn.Close(t.Context()) })
	db.run("listen statuswire")
	return db
}

func (db *recipeDatabase) run(sql string) {
	db.t.Helper()
	if _, err := db.conn.Exec(db.t.Context(), sql); err != nil {
		db.t.Fatalf("%s: %v", sql, err)
	}
}

// wantNotification runs the SQL and checks that it sends the notification. A session receives
// its own notifications before the statement returns.
func (db *recipeDatabase) wantNotification(sql, want string) {
	db.t.Helper()
	db.payloads = nil
	db.run(sql)
	if !slices.ContainsFunc(db.payloads, func(p string) bool { return strings.HasPrefix(p, want) }) {
		db.t.Errorf("%s: notifications %q, want %s", sql, db.payloads, want)
	}
}

func TestDirectoryGuideQueriesAndTriggers(t *testing.T) {
	text := func(path string) string {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	page := text("how-to/external-directory.md")
	triggersOn := func(table string) string {
		return strings.Join(regexp.MustCompile(`create trigger \w+ after [a-z ]+ on `+table+`\s[^;]+;`).FindAllString(page, -1), "\n")
	}
	rows := applicationRow.FindAllStringSubmatch(page, -1)
	if len(rows) < 7 {
		t.Fatalf("only %d applications were found: is the pattern still right?", len(rows))
	}
	server := pgtest.Start(t)
	db := newRecipeDatabase(t, server, "team")
	db.run(functionBlock.FindString(page))
	for _, row := range rows {
		name, access, table := row[1], row[2], row[3]
		user, kind := "42", "bigint"
		if strings.Contains(name, "Supabase") || strings.Contains(name, "Auth0") {
			user, kind = "5b2fd4a6-9f8c-4d0e-8a1b-3c6d7e8f9a0b", "uuid"
		}
		userColumn, idColumn := "user_id", "conversation_id"
		triggers := strings.NewReplacer("members", table, "'conversation')", "'conversation_id')").Replace(triggersOn("members"))
		if table == "conversations" {
			userColumn, idColumn, triggers = "owner_id", "id", triggersOn(table)
		}
		db.run("drop table if exists users, " + table)
		db.run(fmt.Sprintf("create table %s (%s %s, %s bigint)", table, userColumn, kind, idColumn))
		db.run(fmt.Sprintf("create table users as select '%s'::%s as id, 'auth0|5f7c' as sub", user, kind))
		db.run(triggers)
		db.wantNotification("insert into "+table+" values ('"+user+"', 7)", `{"conversation":7}`)
		if strings.Contains(access, "users.sub") {
			user = "auth0|5f7c"
		}
		for conversation, want := range map[string]int64{"7": 1, "8": 0} {
			if found, err := db.conn.Exec(t.Context(), access, user, conversation); err != nil || found.RowsAffected() != want {
				t.Errorf("%s: in conversation %s: %v, %v", name, conversation, found, err)
			}
		}
		db.run(strings.NewReplacer("members", "users", "'conversation', 'conversation'", "'user', 'sub'").Replace(triggersOn("members")))
		db.wantNotification("update users set sub = 'other'", `{"user":"auth0|5f7c"}`)
		db.wantNotification("update "+table+" set "+userColumn+" = null", `{"conversation":7}`)
		db.wantNotification("delete from "+table, `{"conversation":7}`)
		db.wantNotification("truncate "+table, `{}`)
	}
	for _, example := range []string{"go", "node"} {
		db := newRecipeDatabase(t, server, example)
		db.run(text("../examples/" + example + "/schema.sql"))
		db.wantNotification("update conversations set title = 'x'", `{"conversation":`)
		db.wantNotification("delete from members where user_id = 'bob'", `{"conversation":`)
		db.wantNotification("truncate members", `{}`)
	}
}
