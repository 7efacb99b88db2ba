package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

// RunDirectory measures logins with the built-in directory, and then with the same conversations
// in PostgreSQL.
func RunDirectory(ctx context.Context, opts DirectoryOptions) (report DirectoryReport, err error) {
	report.Options = opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	for _, kind := range []struct {
		name string
		fill func(context.Context, DirectoryOptions, *statuswireServer) error
	}{{"built-in", fillBuiltIn}, {"PostgreSQL", fillPostgres}} {
		s := e.newStatuswire(kind.name, opts.Statuswire, 1)
		row := DirectoryRow{Kind: kind.name}
		if err = kind.fill(ctx, opts, s); err == nil {
			err = row.measure(ctx, opts, s)
		}
		if err != nil {
			return report, fmt.Errorf("%s: %w", kind.name, err)
		}
		report.Kinds = append(report.Kinds, row)
	}
	return report, dropSchema(ctx, opts.Postgres)
}

func personName(i int) string { return "person" + strconv.Itoa(i) }

// sharedConversations returns n conversations, owned round-robin by the given number of users.
// The user after the owner is a member.
func sharedConversations(n, users int) []directory.Conversation {
	return conversations(n, func(i int) []string { return []string{personName(i % users), personName((i + 1) % users)} })
}

// fillBuiltIn starts the server, imports the conversations and stops it.
func fillBuiltIn(ctx context.Context, opts DirectoryOptions, s *statuswireServer) error {
	if err := s.startForLoad(ctx, ""); err != nil {
		return err
	}
	defer s.close()
	return s.importConversations(ctx, sharedConversations(opts.Conversations, opts.Users))
}

const directorySettings = `
directory {
  kind: postgres
  url_file: "pg.url"
  access: "select 1 from statuswire_bench.members where user_id = $1 and conversation = $2"
  conversation: "select 1 from statuswire_bench.members where conversation = $1"
  listen: "statuswire_bench"
}
`

// fillPostgres writes the conversations to the database and configures the server to query it.
func fillPostgres(ctx context.Context, opts DirectoryOptions, s *statuswireServer) error {
	if err := dropSchema(ctx, opts.Postgres); err != nil {
		return err
	}
	db, err := pgx.Connect(ctx, opts.Postgres)
	if err != nil {
		return err
	}
	defer db.Close(ctx)
	if _, err := db.Exec(ctx, "create schema statuswire_bench; create table statuswire_bench.members (conversation text, user_id text)"); err != nil {
		return err
	}
	rows := make([][]any, 0, 2*opts.Conversations)
	for _, c := range sharedConversations(opts.Conversations, opts.Users) {
		rows = append(rows, []any{string(c.ID), string(c.Owner)}, []any{string(c.ID), string(c.Members[0])})
	}
	if _, err := db.CopyFrom(ctx, pgx.Identifier{"statuswire_bench", "members"}, []string{"conversation", "user_id"}, pgx.CopyFromRows(rows)); err != nil {
		return err
	}
	if _, err := db.Exec(ctx, "alter table statuswire_bench.members add primary key (conversation, user_id); analyze statuswire_bench.members"); err != nil {
		return err
	}
	if err := s.configure(limitsBlock(raisedLimits()) + directorySettings); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(s.dir, "pg.url"), []byte(opts.Postgres), 0o600)
}

func dropSchema(ctx context.Context, url string) error {
	db, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	_, err = db.Exec(ctx, "drop schema if exists statuswire_bench cascade")
	return errors.Join(err, db.Close(ctx))
}

// measure starts the server, lets the users log in and subscribe, and stops the server.
func (row *DirectoryRow) measure(ctx context.Context, opts DirectoryOptions, s *statuswireServer) (err error) {
	start := time.Now()
	if err := s.launch(); err != nil {
		return err
	}
	defer s.close()
	row.Ready = time.Since(start)
	if row.Before, err = s.child.rss(); err != nil {
		return err
	}
	tokens, err := issueTokens(s.token, opts.Logins, personName)
	if err != nil {
		return err
	}
	latencies := make([]time.Duration, opts.Logins)
	start = time.Now()
	err = loadtest.ForEach(ctx, opts.Logins, opts.AtOnce, func(_ context.Context, i int) (err error) {
		_, latencies[i], err = s.timeLogin(tokens[i], subjectOf(i), requestTimeout)
		return err
	})
	if err != nil {
		return err
	}
	row.Rate = float64(opts.Logins) / time.Since(start).Seconds()
	summary := summarize(latencies)
	row.P50 = summary.p50
	row.P99 = summary.p99
	row.After, err = s.child.rss()
	return err
}
