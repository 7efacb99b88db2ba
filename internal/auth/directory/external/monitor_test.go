package external_test

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	natstest "github.com/nats-io/nats-server/v2/test"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

func startDirectory(t *testing.T, opts external.Options) *external.Directory {
	t.Helper()
	d, err := external.New(opts, slog.New(slog.DiscardHandler))
	testkit.Must(t, err)
	testkit.Must(t, d.Start(t.Context()))
	t.Cleanup(func() { _ = d.Stop(t.Context()) })
	return d
}

func awaitDown(t *testing.T, d *external.Directory, want bool) {
	t.Helper()
	testkit.Eventually(t, fmt.Sprint("Down is ", want), func() bool {
		stats, ok := d.Stats()
		return ok && stats.Down == want
	})
}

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

func TestStatsReportMissingResponder(t *testing.T) {
	t.Parallel()
	srv := natstest.RunServer(&server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoLog: true, NoSigs: true})
	t.Cleanup(srv.Shutdown)
	nc, err := nats.Connect(srv.ClientURL(), nats.Timeout(testkit.WaitLimit))
	testkit.Must(t, err)
	t.Cleanup(nc.Close)
	d := startDirectory(t, external.Options{Kind: external.NATS, Connect: func() (*nats.Conn, error) { return nc, nil }})
	awaitDown(t, d, true)
	_, err = nc.Subscribe("directory.check", func(m *nats.Msg) { _ = m.Respond([]byte(`{"ok":false}`)) })
	testkit.Must(t, err)
	awaitDown(t, d, false)
}
