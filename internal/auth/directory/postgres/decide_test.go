//go:build integration

package postgres_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// newSource returns a Source that is not yet started, and its log.
func newSource(t *testing.T, opts postgres.Options) (*postgres.Source, *logBuffer) {
	t.Helper()
	log := &logBuffer{}
	opts.Logger = slog.New(slog.NewTextHandler(log, nil))
	source, err := postgres.New(opts)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, source.Stop(context.Background())) })
	return source, log
}

func TestQueriesAdmitMembersOnly(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t)
	direct := server.Database(t, "team")
	server.Exec(t, "team", schema+`
		create table users (id text); insert into users values ('alice'), ('bob');
		create domain required as text not null;
		create function strictly(u text, c text) returns boolean strict language sql as
			'select exists(select 1 from members where user_id = u and conversation = c)';
		create function picky(u text, c text) returns boolean language plpgsql as $$ begin
			if u is null or c is null then raise 'no id'; end if; return strictly(u, c); end $$;`)
	const member = " from members where user_id = $1 and conversation = $2"
	for _, url := range []string{direct, server.Pooler(t, "team", "pool_mode = transaction")} {
		// alice is the owner and only member of c2.
		for _, access := range []string{
			"select exists(select 1" + member + ")",
			"select count(*)" + member,
			"select count(*) * 2.50" + member,
			"select count(*) > 0" + member,
			"select bool_or(true)" + member,
			"select max(user_id)" + member,
			"select coalesce((select true" + member + "), false)",
			"select coalesce(max(user_id), 'none')" + member,
			"select coalesce(max(7), -1)" + member,
			"select array(select user_id" + member + ")",
			"select case when count(*) > 0 then 't' else 'f' end" + member,
			"select case when count(*) > 0 then 'YES' else 'NO' end" + member,
			"select (count(*) > 0)::text" + member,
			"select strictly($1, $2)",
			"select * from picky($1, $2)",
			"select strictly($1::required, $2::required)",
			"select owner = $1 from conversations where id = $2",
			"select user_id = $1 from members where conversation = $2",
			"select strictly(id, $2) from users where id = $1",
			"select m.user_id from conversations c left join members m on m.conversation = c.id and m.user_id = $1 where c.id = $2",
			"select case when owner = $1 then 'owner' else 'none' end from conversations where id = $2",
			"select array(select user_id from members where user_id = $1 and conversation = id) from conversations where id = $2",
			// These return a row only for members, so its value is irrelevant.
			"select 1" + member, "select 0" + member, "select false" + member, "select null" + member, "select 'none'" + member, "select *" + member + ";",
		} {
			opts := options(url)
			opts.Access = access
			source, _ := newSource(t, opts)
			for q, want := range map[directory.Query]bool{
				{Conversation: "c2", User: "alice"}: true, {Conversation: "c1", User: "alice"}: true,
				{Conversation: "c2", User: "bob"}: false, {Conversation: "c2", User: "mallory"}: false, {Conversation: "c9", User: "alice"}: false,
			} {
				if got, err := source.Lookup(t.Context(), q); err != nil || got.OK != want {
					t.Errorf("%s: %+v: got %v, %v", access, q, got.OK, err)
				}
			}
			testkit.Must(t, source.Stop(t.Context()))
		}
	}
	const exists = " from conversations where id = $1"
	for _, conversation := range []string{"select exists(select 1" + exists + ")", "select count(*)" + exists, "select max(id)" + exists, "select false" + exists} {
		opts := options(direct)
		opts.Conversation, opts.Categories = conversation, "select name from conversations left join categories on conversation = id where id = $1"
		source, _ := newSource(t, opts)
		for q, want := range map[directory.Query]bool{{Conversation: "c2"}: true, {Conversation: "c9"}: false} {
			if got, err := source.Lookup(t.Context(), q); err != nil || got.OK != want || len(got.Categories) > 0 {
				t.Errorf("%s: %+v: got %+v, %v", conversation, q, got, err)
			}
		}
	}
}

func TestCheckReportsMisconfiguration(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t)
	url := server.Database(t, "team")
	server.Exec(t, "team", schema+`
		create schema "App"; create table "App".seats as select * from members;
		create role denied login password 'x'; create role hidden login password 'x';
		create role tenant login password 'x'; create role reader login password 'x';
		grant select on all tables in schema public to hidden, tenant, reader;
		alter table members enable row level security;
		create policy own on members to tenant using (user_id = current_setting('app.user', true));
		create policy everything on members for select to reader using (true);`)
	other := server.Database(t, "other")
	as := func(role string) string { return strings.Replace(url, "statuswire:"+pgtest.Password, role+":x", 1) }
	pooler := server.Pooler(t, "team", "pool_mode = transaction")
	replica := server.Replica(t).URL("team")
	for name, c := range map[string]struct{ url, listenURL, access, wantErr, wantLog string }{
		"read-only role":              {url: as("reader"), wantLog: "table=members events=truncate"},
		"no SELECT right":             {url: as("denied"), wantErr: "directory.access: database error: permission denied for table members"},
		"no SELECT right with exists": {url: as("denied"), access: "select exists(select from members where user_id = $1 and conversation = $2)", wantErr: "directory.access: database error: permission denied"},
		"no policy":                   {url: as("hidden"), wantErr: "row-level security hides every row of table members"},
		"a policy for end users":      {url: as("tenant"), wantErr: "row-level security hides every row of table members"},
		"a query that writes":         {url: url, access: "select 1 from members where user_id = $1 and conversation = $2 for update", wantErr: "may only read"},
		"query that admits everyone":  {url: url, access: "select 1, $1::text, $2::text", wantLog: "may admit everyone"},
		"a wrong password":            {url: as("statuswire"), wantErr: "password authentication failed"},
		"no such database":            {url: server.URL("nope"), wantErr: `"nope" does not exist`},
		"an unknown parameter":        {url: url + "&colour=red", wantErr: `"colour": remove or correct that parameter`},
		"Prisma's schema":             {url: pooler + "&schema=App&pgbouncer=true", listenURL: url, access: "select 1 from seats where user_id = $1 and conversation = $2"},
		"transaction mode":            {url: pooler, wantErr: "pooler in transaction mode"},
		"round robin":                 {url: server.Pooler(t, "team", "pool_mode = transaction", "server_round_robin = 1", "min_pool_size = 3"), wantErr: "pooler in transaction mode"},
		"session mode":                {url: server.Pooler(t, "team", "pool_mode = session")},
		"a replica":                   {url: replica, wantErr: "read replica"},
		"a replica and its primary":   {url: replica, listenURL: url, wantLog: "read replica"},
		"another database":            {url: url, listenURL: other, wantErr: "a test notification was sent and not received"},
	} {
		t.Run(name, func(t *testing.T) {
			opts := options(c.url)
			if c.access != "" {
				opts.Access = c.access
			}
			if c.listenURL != "" {
				opts.ListenURLFile = urlFile(t, c.listenURL)
			}
			source, log := newSource(t, opts)
			got := ""
			if err := source.Check(t.Context()); err != nil {
				got = err.Error()
			}
			if (got == "") != (c.wantErr == "") || !strings.Contains(got, c.wantErr) || strings.Contains(got, "try again") {
				t.Errorf("got %q, want %q", got, c.wantErr)
			}
			if !strings.Contains(log.String(), c.wantLog) || strings.Contains(got+log.String(), pgtest.Password) {
				t.Errorf("the log is %q, want %q and no password", log, c.wantLog)
			}
		})
	}
}
