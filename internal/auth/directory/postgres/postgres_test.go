//go:build integration

package postgres_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/auth/directory/postgres"
	"github.com/statuswire/statuswire/internal/testutil/pgtest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// schema is an application schema with the trigger from docs/how-to/external-directory.md.
// Queries for the conversation "slow" block while holdSlow is active.
const schema = `
create table conversations (id text primary key, owner text not null, created timestamptz not null default now());
create table members (conversation text not null references conversations on delete cascade, user_id text not null, primary key (conversation, user_id));
create table categories (conversation text not null references conversations on delete cascade, name text not null);
create function statuswire_members() returns trigger language plpgsql as $$
begin
  if tg_op <> 'INSERT' then perform pg_notify('statuswire', json_build_object('conversation', old.conversation)::text); end if;
  if tg_op <> 'DELETE' then perform pg_notify('statuswire', json_build_object('conversation', new.conversation)::text); end if;
  return null;
end $$;
create trigger statuswire after insert or update or delete on members for each row execute function statuswire_members();
create trigger statuswire after insert or update or delete on categories for each row execute function statuswire_members();
create function statuswire_conversations() returns trigger language plpgsql as $$
begin
  perform pg_notify('statuswire', json_build_object('conversation', coalesce(new.id, old.id))::text);
  return null;
end $$;
create trigger statuswire after insert or update or delete on conversations for each row execute function statuswire_conversations();
insert into conversations (id, owner) values ('c1', 'alice'), ('c2', 'alice'), ('slow', 'alice');
insert into members values ('c1', 'alice'), ('c1', 'bob'), ('c2', 'alice'), ('slow', 'alice');
insert into categories values ('c1', 'render'), ('c1', 'engine');
`

// options returns the Options for schema.
func options(url string) postgres.Options {
	return postgres.Options{
		URL: url, Listen: "statuswire", Timeout: 10 * time.Second,
		Access: `select c.id from members m join conversations c on c.id = m.conversation
			where m.user_id = $1 and c.id = $2 and (c.id <> 'slow' or pg_advisory_xact_lock_shared(1) is not null)`,
		Conversation:    "select 1 from conversations where id = $1",
		Categories:      "select name from categories where conversation = $1 order by name",
		ConversationsOf: "select m.conversation from members m where m.user_id = $1 order by m.conversation desc",
	}
}

// holdSlow blocks the access queries for the conversation "slow" until release is called.
func holdSlow(t *testing.T, server *pgtest.Server, database string) (release func()) {
	t.Helper()
	conn := server.Connect(t, database)
	_, err := conn.Exec(t.Context(), "select pg_advisory_lock(1)")
	testkit.Must(t, err)
	return func() { testkit.Must(t, conn.Close(t.Context())) }
}

// fixture is a cached directory backed by a test database.
type fixture struct {
	*cache.Directory
	t       *testing.T
	server  *pgtest.Server
	name    string
	source  *postgres.Source
	log     *logBuffer
	changes chan directory.Change
}

type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.buf.String()
}

func start(t *testing.T, change ...func(*postgres.Options, *cache.Options)) *fixture {
	t.Helper()
	r := startOn(t, pgtest.Start(t), "team", change...)
	if _, listens := r.source.Polling(); listens {
		r.wantChange(directory.Change{})
	}
	return r
}

// startOn creates a database on the server and starts a source, without waiting for LISTEN.
func startOn(t *testing.T, server *pgtest.Server, name string, change ...func(*postgres.Options, *cache.Options)) *fixture {
	t.Helper()
	r := &fixture{t: t, server: server, name: name, log: &logBuffer{}, changes: make(chan directory.Change, 1000)}
	opts, cacheOpts := options(server.Database(t, r.name)), cache.Options{Negative: time.Hour}
	opts.Logger = slog.New(slog.NewTextHandler(r.log, nil))
	server.Exec(t, r.name, schema)
	for _, f := range change {
		f(&opts, &cacheOpts)
	}
	var err error
	r.source, err = postgres.New(opts)
	testkit.Must(t, err)
	t.Cleanup(func() {
		testkit.Must(t, r.source.Stop(context.Background()))
		if strings.Contains(r.log.String(), pgtest.Password) {
			t.Error("the password is in the log")
		}
	})
	r.Directory, err = cache.New(r.source, cacheOpts)
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, r.Directory.Stop(context.Background())) })
	r.OnChange(func(c directory.Change) { r.changes <- c })
	testkit.Must(t, r.source.Start(t.Context(), r.Directory))
	return r
}

func (r *fixture) exec(sql string, args ...any) {
	r.t.Helper()
	r.server.Exec(r.t, r.name, sql, args...)
}

func (r *fixture) wantChange(want directory.Change) {
	r.t.Helper()
	for deadline := time.After(30 * time.Second); ; {
		select {
		case got := <-r.changes:
			if got == want {
				return
			}
		case <-deadline:
			r.t.Fatalf("no change %+v within 30 s\n%s", want, r.log)
		}
	}
}

func (r *fixture) wantAdmits(c status.ConversationID, u status.UserID, want bool) {
	r.t.Helper()
	if got, err := r.Admits(r.t.Context(), c, u); err != nil || got != want {
		r.t.Errorf("Admits(%s, %s) is %v, %v, want %v", c, u, got, err, want)
	}
}

// The test makes 200 row changes and logs their propagation latency.
func TestRowChangesInvalidateCache(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.wantAdmits("c1", "carol", false)
	var latencies []time.Duration
	change := func(sql string, want bool) {
		r.exec(sql)
		committed := time.Now()
		r.wantChange(directory.Change{Conversation: "c1"})
		r.wantAdmits("c1", "carol", want)
		latencies = append(latencies, time.Since(committed))
	}
	for range 100 {
		change("insert into members values ('c1', 'carol')", true)
		change("delete from members where user_id = 'carol'", false)
	}
	slices.Sort(latencies)
	t.Logf("latency after commit: %v (p50), %v (p99)", latencies[len(latencies)/2], latencies[len(latencies)*99/100])

	r.exec("update members set user_id = 'dave' where user_id = 'bob'")
	r.wantChange(directory.Change{Conversation: "c1"})
	r.wantAdmits("c1", "bob", false)
	r.wantAdmits("c1", "dave", true)
	if _, err := r.Categories(t.Context(), "c2"); err != nil {
		t.Fatal(err)
	}
	r.exec("delete from conversations where id = 'c2'")
	r.wantChange(directory.Change{Conversation: "c2"})
	if _, err := r.Categories(t.Context(), "c2"); !errors.Is(err, directory.ErrNotFound) {
		t.Errorf("got %v", err)
	}
}

func TestInvalidNotificationTriggersFullRecheck(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.exec("insert into members values ('c2', 'bob')")
	r.wantChange(directory.Change{Conversation: "c2"})
	const warning = "invalid notification from the directory's database"
	if strings.Contains(r.log.String(), warning) {
		t.Errorf("a valid notification was logged as invalid: %s", r.log)
	}
	r.exec("notify statuswire, 'c2'")
	r.wantChange(directory.Change{})
	if !strings.Contains(r.log.String(), warning) {
		t.Errorf("the invalid notification was not logged: %s", r.log)
	}
}

func TestPoolExhaustionIsTransient(t *testing.T) {
	t.Parallel()
	r := start(t, func(o *postgres.Options, _ *cache.Options) { o.Connections, o.Timeout = 2, time.Second })
	defer holdSlow(t, r.server, r.name)()
	errs := make(chan error, 3)
	for i := range 3 { // one more than the pool size
		r.exec("insert into members values ('slow', $1)", fmt.Sprint("s", i))
		go func() {
			_, err := r.Admits(context.Background(), "slow", status.UserID(fmt.Sprint("s", i)))
			errs <- err
		}()
	}
	for range 3 {
		if err := <-errs; !errors.Is(err, directory.ErrUnavailable) {
			t.Errorf("got %v", err)
		}
	}
	r.wantAdmits("c1", "bob", true) // the pool recovers
}

func TestCheckRejectsInvalidQueries(t *testing.T) {
	t.Parallel()
	server := pgtest.Start(t)
	url := server.Database(t, "team")
	server.Exec(t, "team", schema)
	for name, c := range map[string]struct {
		change func(*postgres.Options)
		want   string
	}{
		"missing table":      {func(o *postgres.Options) { o.Access = "select 1 from nope where a = $1 and b = $2" }, `directory.access: database error: relation "nope" does not exist (SQLSTATE 42P01)`},
		"too few parameters": {func(o *postgres.Options) { o.Access = "select 1 from members where user_id = $1" }, "directory.access has 1 parameters: it must have $1 (the user) and $2 (the conversation)"},
		"too many parameters": {func(o *postgres.Options) {
			o.Conversation = "select 1 from members where user_id = $1 and conversation = $2"
		}, "directory.conversation has 2 parameters: it must have $1 (the conversation)"},
		"no select":   {func(o *postgres.Options) { o.Categories = "delete from members where user_id = $1" }, "directory.categories returns no rows: it must be a select"},
		"two queries": {func(o *postgres.Options) { o.ConversationsOf = "select 1; select $1" }, "directory.conversations_of: database error: cannot insert multiple commands"},
	} {
		t.Run(name, func(t *testing.T) {
			opts := options(url)
			c.change(&opts)
			source, err := postgres.New(opts)
			testkit.Must(t, err)
			defer func() { testkit.Must(t, source.Stop(t.Context())) }()
			if err := source.Check(t.Context()); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

// An id that does not match the column type denies access instead of causing an error.
func TestIDTypeMismatchDeniesAccess(t *testing.T) {
	t.Parallel()
	r := start(t, func(o *postgres.Options, _ *cache.Options) {
		o.Listen = ""
		o.Access = "select 1 from (values (42::bigint, '5b2fd4a6-9f8c-4d0e-8a1b-3c6d7e8f9a0b'::uuid)) v(u, c) where u = $1 and c = $2"
	})
	const id = "5b2fd4a6-9f8c-4d0e-8a1b-3c6d7e8f9a0b"
	r.wantAdmits(id, "42", true)
	for _, u := range []status.UserID{"alice", "43", "99999999999999999999999", "4 2"} {
		r.wantAdmits(id, u, false)
	}
	r.wantAdmits("c1", "42", false)
}

func TestQueriesAreReadOnly(t *testing.T) {
	t.Parallel()
	r := start(t, func(o *postgres.Options, _ *cache.Options) {
		o.Access = "with gone as (delete from members where user_id = $1 and conversation = $2 returning 1) select * from gone"
	})
	if admits, err := r.Admits(t.Context(), "c1", "bob"); admits || !errors.Is(err, directory.ErrUnavailable) {
		t.Errorf("got %v, %v", admits, err)
	}
}

func TestOptionErrorsOmitPassword(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change func(*postgres.Options)
		want   string
	}{
		"no URL":         {func(o *postgres.Options) { o.URL = "" }, "URL of the database is missing"},
		"no access":      {func(o *postgres.Options) { o.Access = "" }, "access query is missing"},
		"a bad URL":      {func(o *postgres.Options) { o.URL = "postgres://u:" + pgtest.Password + "@host:port/x" }, "the URL cannot be read"},
		"negative":       {func(o *postgres.Options) { o.Timeout = -1 }, "must not be negative"},
		"no connections": {func(o *postgres.Options) { o.Connections = -1 }, "must not be negative"},
	} {
		t.Run(name, func(t *testing.T) {
			opts := options("postgres://u:" + pgtest.Password + "@127.0.0.1:1/x")
			c.change(&opts)
			_, err := postgres.New(opts)
			if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), pgtest.Password) {
				t.Errorf("got %v", err)
			}
		})
	}
}
