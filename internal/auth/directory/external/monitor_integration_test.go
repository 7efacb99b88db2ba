//go:build integration

package external_test

import (
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func TestStatsReportDatabaseOutageWithoutLookups(t *testing.T) {
	t.Parallel()
	db := pgtest.Start(t)
	url := db.Database(t, "team")
	db.Exec(t, "team", "create table members as select 'c1' c, 'alice' u")
	d := startDirectory(t, external.Options{Kind: external.Postgres, Postgres: postgres.Options{
		URL: url, Access: "select 1 from members where u = $1 and c = $2", Conversation: "select 1 from members where c = $1",
	}})
	db.Down()
	awaitDown(t, d, true)
	db.Up()
	awaitDown(t, d, false)

	testkit.Eventually(t, "a lookup succeeds", func() bool {
		_, err := d.Conversation(t.Context(), "c1")
		return err == nil
	})
	db.Exec(t, "team", "alter table members rename to moved")
	awaitDown(t, d, true)
	db.Exec(t, "team", "alter table moved rename to members")
	awaitDown(t, d, false)
	if stats, _ := d.Stats(); stats.Answered == 0 {
		t.Errorf("the lookup was not counted: %+v", stats)
	}
}
