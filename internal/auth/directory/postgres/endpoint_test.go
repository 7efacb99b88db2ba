//go:build integration

package postgres_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// replaceFile replaces the file atomically.
func replaceFile(t *testing.T, path, text string) {
	t.Helper()
	testkit.Must(t, os.WriteFile(path+".new", []byte(text), 0o600))
	testkit.Must(t, os.Rename(path+".new", path))
}

func TestPasswordRotationWithoutRestart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "pg.url")
	var url string
	r := start(t, func(o *postgres.Options, c *cache.Options) {
		c.Timeout, o.Timeout = testkit.WaitLimit, testkit.WaitLimit
		url, o.URL, o.URLFile = o.URL, "", file
		replaceFile(t, file, url+"\n")
	})
	r.exec("create role app login password 'next-" + pgtest.Password + "'")
	r.exec("grant select on all tables in schema public to app")
	monitor, err := pgx.Connect(t.Context(), url)
	testkit.Must(t, err)
	defer monitor.Close(t.Context())
	connections := func(role, state string) (n int) {
		testkit.Must(t, monitor.QueryRow(t.Context(), `select count(*) from pg_stat_activity
			where application_name = 'statuswire' and usename = $1 and state = $2`, role, state).Scan(&n))
		return n
	}

	release := holdSlow(t, r.server, r.name)
	slow := make(chan bool)
	go func() {
		admitted, err := r.Admits(t.Context(), "slow", "alice")
		slow <- admitted && err == nil
	}()
	testkit.Eventually(t, "the slow query runs", func() bool { return connections("statuswire", "active") > 0 })
	replaceFile(t, file, "postgres://app:"+pgtest.Password+"@host:port/x")
	testkit.Eventually(t, "the invalid URL is logged", func() bool { return strings.Contains(r.log.String(), "URL file is invalid") })
	r.wantAdmits("c1", "alice", true)

	replaceFile(t, file, strings.Replace(url, "statuswire:"+pgtest.Password, "app:next-"+pgtest.Password, 1))
	r.wantChange(directory.Change{}) // LISTEN has reconnected
	r.wantAdmits("c1", "bob", true)
	release()
	if !<-slow {
		t.Error("the running query was aborted")
	}
	testkit.Eventually(t, "the connections with the old password are closed", func() bool { return connections("statuswire", "idle") == 0 })
	r.exec("delete from members where user_id = 'bob'")
	r.wantChange(directory.Change{Conversation: "c1"})
	r.wantAdmits("c1", "bob", false)
}

func TestPollsWhenQueryAndListenDatabasesDiffer(t *testing.T) {
	t.Parallel()
	var file string
	r := start(t, func(o *postgres.Options, _ *cache.Options) {
		file = urlFile(t, o.URL)
		o.URL, o.URLFile, o.ListenURLFile, o.Timeout = "", file, urlFile(t, o.URL), 2*time.Second
	})
	next := r.server.Database(t, "next")
	r.server.Exec(t, "next", schema)
	replaceFile(t, file, next)
	testkit.Eventually(t, "the lost test notification is logged", func() bool { return strings.Contains(r.log.String(), "sent and not received") })
	if polling, _ := r.source.Polling(); !polling {
		t.Error("the source still relies on notifications from the previous database")
	}
	r.wantAdmits("c1", "bob", true)
	r.server.Exec(t, "next", "delete from members where user_id = 'bob'")
	testkit.Eventually(t, "bob loses access", func() bool {
		admitted, err := r.Admits(t.Context(), "c1", "bob")
		return err == nil && !admitted
	})
}

func urlFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "pg.url")
	replaceFile(t, path, text)
	return path
}
