//go:build integration

package postgres_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func (r *fixture) wantPolling(want bool) {
	r.t.Helper()
	if got, _ := r.source.Polling(); got != want {
		r.t.Errorf("polling is %v, want %v\n%s", got, want, r.log)
	}
}

func TestPoolersAndReplicas(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t)

	t.Run("transaction mode leaves no session state, and is polled", func(t *testing.T) {
		var url string
		r := startOn(t, server, "pooled", func(o *postgres.Options, _ *cache.Options) {
			url = server.Pooler(t, "pooled", "pool_mode = transaction", "default_pool_size = 1") // shared with the application
			o.URL = url + "&schema=other"
			o.Access = "select 1 from members where set_config('app.user', $1, false) = user_id and conversation = $2"
		})
		var wg sync.WaitGroup
		for i := range 32 {
			wg.Go(func() { r.wantAdmits("c1", status.UserID(fmt.Sprint("u", i)), false) })
		}
		wg.Wait()
		r.wantAdmits("c1", "bob", true)
		testkit.Eventually(t, "the pooler warning is logged", func() bool { return strings.Contains(r.log.String(), "pooler in transaction mode") })
		r.wantPolling(true)

		app, err := pgx.Connect(t.Context(), url+"&default_query_exec_mode=simple_protocol")
		testkit.Must(t, err)
		defer app.Close(t.Context())
		var state string
		testkit.Must(t, app.QueryRow(t.Context(), `select concat_ws(' ', current_setting('transaction_read_only'), current_setting('statement_timeout'),
			current_setting('search_path'), nullif(current_setting('app.user', true), ''),
			(select count(*) from pg_prepared_statements), (select count(*) from pg_listening_channels()))`).Scan(&state))
		if want := `off 0 "$user", public 0 0`; state != want {
			t.Errorf("the application's session is %q, want %q", state, want)
		}
		_, err = app.Exec(t.Context(), "delete from members where user_id = 'bob'")
		testkit.Must(t, err)
		testkit.Eventually(t, "the removal takes effect", func() bool {
			admitted, err := r.Admits(t.Context(), "c1", "bob")
			return err == nil && !admitted
		})
	})

	t.Run("listen_url_file delivers notifications despite a pooler", func(t *testing.T) {
		r := startOn(t, server, "both", func(o *postgres.Options, _ *cache.Options) {
			o.ListenURLFile = urlFile(t, "DATABASE_URL=postgres://127.0.0.1:1/x\nDIRECT_URL="+o.URL)
			o.URL = server.Pooler(t, "both", "pool_mode = transaction")
		})
		testkit.Eventually(t, "it listens", func() bool { polling, _ := r.source.Polling(); return !polling })
		r.wantAdmits("c1", "bob", true)
		r.exec("delete from members where user_id = 'bob'")
		r.wantChange(directory.Change{Conversation: "c1"})
		r.wantAdmits("c1", "bob", false)
	})

	t.Run("a replica that lags behind the notification is polled", func(t *testing.T) {
		var replica *pgtest.Server
		r := startOn(t, server, "lagging", func(o *postgres.Options, _ *cache.Options) {
			replica = server.Replica(t)
			o.ListenURLFile, o.URL = urlFile(t, o.URL), replica.URL("lagging")
		})
		testkit.Eventually(t, "a notification arrives", func() bool {
			r.exec(`notify statuswire, '{"user":"nobody"}'`)
			return len(r.changes) > 0 && (<-r.changes).User == "nobody"
		})
		replica.Exec(t, r.name, "select pg_wal_replay_pause()")
		replica.Exec(t, r.name, "do $$ begin while pg_get_wal_replay_pause_state() <> 'paused' loop perform pg_sleep(0.01); end loop; end $$")
		r.exec("delete from members where user_id = 'bob'")
		r.wantChange(directory.Change{Conversation: "c1"})
		r.wantAdmits("c1", "bob", true)
		r.wantPolling(true)
		replica.Exec(t, r.name, "select pg_wal_replay_resume()")
		testkit.Eventually(t, "the removal takes effect", func() bool {
			admitted, err := r.Admits(t.Context(), "c1", "bob")
			return err == nil && !admitted
		})
	})
}
