package postgres

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/platform/safefile"
	"github.com/statuswire/statuswire/status"
)

// Source queries the database. Safe for concurrent use.
type Source struct {
	opts  Options
	pool  *pgxpool.Pool
	slots *directory.Slots // shares the pool among conversations
	// These are identical unless Options.ListenURLFile is set.
	queries, notifications *urlSetting

	listening      atomic.Bool               // notifications are arriving
	replicaSeen    atomic.Pointer[time.Time] // when a query last ran on a replica
	warnedFalseRow atomic.Bool

	tasks lifecycle.Group
}

// New checks the options and reads the URL files. It does not connect.
func New(opts Options) (_ *Source, err error) {
	s := &Source{opts: options.Fill(opts, DefaultOptions())}
	defer func() {
		if err != nil {
			s.tasks.Stop()
			err = fmt.Errorf("directory in PostgreSQL: %w", err)
		}
	}()
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	s.slots = directory.NewSlots(s.opts.Connections)
	all := opts.urlSettings()
	for _, a := range all {
		if a.path != "" {
			a.file = safefile.NewWatcher(a.path)
		}
		t, err := a.read(opts.URL)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", a.setting, err)
		}
		a.set(s.tasks.Context(), t, s.opts)
	}
	s.queries = all[0]
	s.notifications = all[len(all)-1]
	config := s.queries.Load().Copy()
	config.MaxConns = int32(s.opts.Connections)
	config.BeforeConnect = s.queries.beforeConnect
	if s.pool, err = pgxpool.NewWithConfig(s.tasks.Context(), config); err != nil {
		return nil, err
	}
	return s, nil
}

// Start checks the queries and starts reporting changes. An unreachable database is retried and
// is not an error, but one that fails the TLS check is. Other problems that Check would report are logged.
func (s *Source) Start(ctx context.Context, listener directory.ChangeListener) error {
	switch err := s.prepare(ctx); {
	case errors.Is(err, directory.ErrUnavailable), errors.Is(err, errRejected):
		s.opts.Logger.Warn("the directory's database cannot be reached: no new access is granted until it can", "error", err)
	case err != nil:
		return err
	default:
		if err := s.inspect(ctx); err != nil {
			s.opts.Logger.Error("the directory's queries do not work as configured", "error", err)
		}
	}
	if err := s.checkListenTLS(ctx); err != nil {
		return err
	}
	// These goroutines exit on Stop.
	if s.queries.path != "" || s.notifications.path != "" || len(s.certificates()) > 0 { // a URL file may name one later
		s.tasks.Every(safefile.PollInterval, s.pollCertificates)
	}
	if s.queries.file != nil {
		s.tasks.Go(func() { s.reloadLoop(s.queries) })
	}
	if s.notifications != s.queries {
		s.tasks.Go(func() { s.reloadLoop(s.notifications) })
	}
	if s.opts.Listen != "" {
		s.tasks.Go(func() { s.listen(listener) })
	}
	return nil
}

// Stop cancels background work and closes the connections. It is safe to call twice, or without
// Start.
func (s *Source) Stop(context.Context) error {
	s.tasks.Stop()
	s.pool.Close()
	return nil
}

// Ping runs an empty transaction.
func (s *Source) Ping(ctx context.Context) error { return s.run(ctx) }

// Lookup implements cache.Source.
func (s *Source) Lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	return s.slots.Lookup(ctx, q, s.lookup)
}

func (s *Source) lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	if q.User != "" {
		ok, err := s.decide(ctx, s.opts.Access, string(q.User), string(q.Conversation))
		return directory.Reply{OK: ok}, err
	}
	reply := directory.Reply{OK: true}
	if s.opts.Conversation != "" {
		ok, err := s.decide(ctx, s.opts.Conversation, string(q.Conversation))
		if err != nil || !ok {
			return directory.Reply{}, err
		}
	}
	if s.opts.Categories == "" {
		return reply, nil
	}
	names, err := s.queryStrings(ctx, s.opts.Categories, 4*directory.MaxCustomCategories, string(q.Conversation))
	for _, name := range names {
		reply.Categories = append(reply.Categories, status.Category(name))
	}
	return reply, err
}

// OfUser implements cache.Source. Invalid conversation ids are skipped.
func (s *Source) OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error) {
	if s.opts.ConversationsOf == "" {
		return nil, fmt.Errorf("%w: directory.conversations_of is not set", directory.ErrExternal)
	}
	names, err := s.queryStrings(ctx, s.opts.ConversationsOf, limit, string(user))
	var ids []status.ConversationID
	for _, name := range names {
		if id, err := status.ParseConversationID(name); err == nil {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// queryStrings returns the first column of the first limit rows, without NULLs.
func (s *Source) queryStrings(ctx context.Context, sql string, limit int, id string) ([]string, error) {
	var all []string
	err := s.run(ctx, statement{sql, arguments(id), func(row [][]byte, _ []pgconn.FieldDescription) bool {
		if len(all) < limit && len(row) > 0 && row[0] != nil {
			all = append(all, string(row[0]))
		}
		return len(all) < limit
	}})
	if isTypeMismatch(err) {
		return nil, nil
	}
	return all, err
}
