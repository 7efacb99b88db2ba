package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/status"
)

// RunDirectory measures a server that has its conversations in itself, then one that asks
// PostgreSQL for the same. Everything that it starts has ended when it returns.
func RunDirectory(ctx context.Context, opts DirectoryOptions) (_ DirectoryReport, err error) {
	report := DirectoryReport{Options: opts}
	if err := opts.Validate(); err != nil {
		return report, err
	}
	opts.Log = cmp.Or(opts.Log, io.Discard)
	dir, remove, err := scratch()
	if err != nil {
		return report, err
	}
	defer remove(&err)
	for _, kind := range []struct {
		name string
		fill func(context.Context, DirectoryOptions, *statuswireServer) error
	}{{"built-in", fillServer}, {"PostgreSQL", fillPostgres}} {
		s := &statuswireServer{dir: filepath.Join(dir, kind.name), binary: opts.Statuswire, subjects: 1}
		if err := kind.fill(ctx, opts, s); err != nil {
			return report, fmt.Errorf("%s: %w", kind.name, err)
		}
		row, err := measureDirectory(ctx, opts, s)
		if err != nil {
			return report, fmt.Errorf("%s: %w", kind.name, err)
		}
		row.Kind = kind.name
		report.Kinds = append(report.Kinds, row)
	}
	return report, dropRows(ctx, opts.Postgres)
}

// personOf is one of the users, who have the conversations in turn: its own, and the one
// before it.
func personOf(conversation, users int) string { return fmt.Sprintf("person%d", conversation%users) }

// fillServer imports the conversations, and stops the server again.
func fillServer(ctx context.Context, opts DirectoryOptions, s *statuswireServer) error {
	if err := s.configureForLoad(ctx); err != nil {
		return err
	}
	if err := s.launch(opts.Log); err != nil {
		return err
	}
	defer s.close()
	all := make([]directory.Conversation, opts.Conversations)
	for i := range all {
		all[i] = directory.Conversation{ID: status.ConversationID(conversationOf(i)), Owner: status.UserID(personOf(i, opts.Users)),
			Members: []status.UserID{status.UserID(personOf(i+1, opts.Users))}}
	}
	return s.importConversations(ctx, all)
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

// fillPostgres writes the rows, and the settings that have the server ask for them.
func fillPostgres(ctx context.Context, opts DirectoryOptions, s *statuswireServer) error {
	if err := dropRows(ctx, opts.Postgres); err != nil {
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
	for i := range opts.Conversations {
		rows = append(rows, []any{conversationOf(i), personOf(i, opts.Users)}, []any{conversationOf(i), personOf(i+1, opts.Users)})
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

func dropRows(ctx context.Context, url string) error {
	db, err := pgx.Connect(ctx, url)
	if err != nil {
		return err
	}
	_, err = db.Exec(ctx, "drop schema if exists statuswire_bench cascade")
	return errors.Join(err, db.Close(ctx))
}

// measureDirectory starts the server, and has users log in and subscribe.
func measureDirectory(ctx context.Context, opts DirectoryOptions, s *statuswireServer) (row DirectoryRow, err error) {
	began := time.Now()
	if err := s.launch(opts.Log); err != nil {
		return row, err
	}
	defer s.close()
	row.Ready = time.Since(began)
	if row.Before, err = s.process().rss(); err != nil {
		return row, err
	}
	users := make([]string, opts.Logins)
	for i := range users {
		users[i] = personOf(i, opts.Users)
	}
	tokens, err := s.tokens(users)
	if err != nil {
		return row, err
	}
	took := make([]time.Duration, opts.Logins)
	errs := make([]error, opts.AtOnce)
	var next atomic.Int64
	var all sync.WaitGroup
	began = time.Now()
	for worker := range opts.AtOnce {
		all.Go(func() {
			for errs[worker] == nil && ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= opts.Logins {
					return
				}
				took[i], errs[worker] = firstSub(s.endpoints.WS, tokens[users[i]], subjectOf(i))
			}
		})
	}
	all.Wait()
	row.Rate = float64(opts.Logins) / time.Since(began).Seconds()
	if err := errors.Join(append(errs, ctx.Err())...); err != nil {
		return row, err
	}
	slices.Sort(took)
	row.P50, row.P99 = took[len(took)/2], took[len(took)*99/100]
	row.After, err = s.process().rss()
	return row, err
}

// firstSub logs in, subscribes, and leaves. It returns how long the SUB took.
func firstSub(url, token, subject string) (time.Duration, error) {
	nc, err := nats.Connect(url, nats.Token(token), nats.NoReconnect(), nats.Timeout(requestTimeout), nats.PermissionErrOnSubscribe(true))
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	sub, err := nc.SubscribeSync(subject)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if err := nc.FlushTimeout(requestTimeout); err != nil {
		return 0, err
	}
	took := time.Since(began)
	if _, err := sub.NextMsg(time.Nanosecond); !errors.Is(err, nats.ErrTimeout) {
		return 0, fmt.Errorf("SUB %s: %w", subject, err)
	}
	return took, nil
}
