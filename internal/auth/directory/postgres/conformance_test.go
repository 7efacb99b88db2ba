//go:build integration

package postgres_test

import (
	"fmt"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/testutil/directorytest"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// testDatabase is an application database with notification triggers.
type testDatabase struct {
	t      *testing.T
	server *pgtest.Server
	name   string
	url    string
}

func TestDirectoryConformance(t *testing.T) {
	server := pgtest.Start(t)
	n := 0
	directorytest.RunExternal(t, directorytest.Unacknowledged, func(t *testing.T) directorytest.Backend {
		n++
		db := testDatabase{t: t, server: server, name: fmt.Sprint("team", n)}
		db.url = server.Database(t, db.name)
		db.exec(schema)
		db.exec("delete from conversations")
		return db
	})
}

func (d testDatabase) exec(sql string, args ...any) {
	d.t.Helper()
	d.server.Exec(d.t, d.name, sql, args...)
}

func (d testDatabase) Source(t *testing.T) directorytest.Source {
	source, err := postgres.New(options(d.url))
	testkit.Must(t, err)
	return source
}

func (d testDatabase) Put(id status.ConversationID, categories ...string) {
	d.exec("insert into conversations (id, owner) values ($1, 'nobody')", string(id))
	for _, name := range categories {
		d.exec("insert into categories values ($1, $2)", string(id), name)
	}
}

func (d testDatabase) Delete(id status.ConversationID) {
	d.exec("delete from conversations where id = $1", string(id))
}

func (d testDatabase) Grant(id status.ConversationID, user status.UserID) {
	d.exec("insert into members values ($1, $2)", string(id), string(user))
}

func (d testDatabase) Revoke(id status.ConversationID, user status.UserID) {
	d.exec("delete from members where conversation = $1 and user_id = $2", string(id), string(user))
}

func (d testDatabase) Notify(text string) error {
	d.exec("select pg_notify('statuswire', $1)", text)
	return nil
}

func (d testDatabase) HoldSlow() func() { return holdSlow(d.t, d.server, d.name) }

func (d testDatabase) Down() { d.server.Down() }

func (d testDatabase) Up(whileDown func()) {
	d.server.Up()
	whileDown()
}
