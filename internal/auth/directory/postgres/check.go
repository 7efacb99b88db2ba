package postgres

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/statuswire/statuswire/internal/auth/directory"
)

// unknownID is a dummy id that parses as a uuid, a number and text.
const unknownID = "00000000000000000000000000000000"

// Check runs each query and sends a test notification. It returns definite problems and logs
// possible ones. The error wraps directory.ErrUnavailable if the database is unreachable.
func (s *Source) Check(ctx context.Context) error {
	if err := s.prepare(ctx); err != nil {
		return err
	}
	err := s.inspect(ctx)
	if s.opts.Listen == "" {
		return err
	}
	conn, listenErr := s.subscribe(ctx, s.notifications.Load(), func(string) {})
	switch {
	case listenErr == nil:
		s.unsubscribe(conn)
		return err
	case errors.Is(listenErr, errNoNotifications):
		return errors.Join(err, fmt.Errorf("directory.listen: %w", listenErr))
	}
	return errors.Join(err, fmt.Errorf("directory.listen: %w", connectionError(listenErr)))
}

// errRejected is wrapped when the database is up and rejects the connection as configured.
var errRejected = errors.New("the database rejects the connection")

// connectionError distinguishes a wrong URL, which retrying cannot fix, from a database that is
// down.
func connectionError(err error) error {
	var e *pgconn.PgError
	switch {
	case errors.Is(err, errTLS):
		return err
	case !errors.As(err, &e):
	case e.Code == "42704" || e.Code == "22023" || strings.Contains(e.Message, "unsupported startup parameter"):
		return fmt.Errorf("%w: %s: remove or correct that parameter of the URL", errRejected, e.Message)
	case strings.HasPrefix(e.Code, "28") || e.Code == "3D000" || e.Code == "42501" || strings.Contains(e.Message, "authentication failed"):
		return fmt.Errorf("%w: %s (SQLSTATE %s)%s", errRejected, e.Message, e.Code, modeOf(err))
	}
	return fmt.Errorf("%w: %w", directory.ErrUnavailable, err)
}

// checkListenTLS returns an error if a separate URL for LISTEN fails the TLS check. The listener retries after
// other failures.
func (s *Source) checkListenTLS(ctx context.Context) error {
	if s.notifications == s.queries {
		return nil
	}
	conn, err := s.notifications.Load().connect(ctx, nil)
	switch {
	case err == nil:
		s.disconnect(conn)
	case errors.Is(err, errTLS):
		return fmt.Errorf("directory.listen_url_file: %w", err)
	}
	return nil
}

// prepare has the database parse each query and reports any problems.
func (s *Source) prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*s.opts.Timeout)
	defer cancel()
	var errs []error
	for _, q := range s.opts.queries() {
		described, err := s.describe(ctx, q.sql)
		switch {
		case isPermanent(err):
			errs = append(errs, q.wrapError(err))
		case err != nil:
			return fmt.Errorf("directory in PostgreSQL: %w", connectionError(err))
		case len(described.ParamOIDs) != len(q.parameters):
			errs = append(errs, fmt.Errorf("directory.%s has %d parameters: it must have %s", q.name, len(described.ParamOIDs), formatParameters(q.parameters)))
		case len(described.Fields) == 0:
			errs = append(errs, fmt.Errorf("directory.%s returns no rows: it must be a select", q.name))
		}
	}
	return errors.Join(errs...)
}

func (s *Source) describe(ctx context.Context, sql string) (*pgconn.StatementDescription, error) {
	pooled, err := s.acquire(ctx)
	if err != nil {
		return nil, err
	}
	defer pooled.Release()
	conn := pooled.Conn().PgConn()
	defer func() { _ = conn.Exec(ctx, "rollback").Close() }() // if it fails, Release closes the connection
	for _, st := range s.begin() {
		if _, err := conn.ExecParams(ctx, st.sql, st.args, nil, nil, nil).Close(); err != nil {
			return nil, err
		}
	}
	return conn.Prepare(ctx, "", sql, nil)
}

func (q query) wrapError(err error) error {
	e := statementError(err)
	advice := ""
	switch e.Code {
	case "42501":
		advice = ": grant the role SELECT on the tables, and USAGE on their schema"
	case "25006":
		advice = ": queries may only read"
	}
	return fmt.Errorf("directory.%s: database error: %s (SQLSTATE %s)%s", q.name, e.Message, e.Code, advice)
}

// formatParameters returns text such as "$1 (the user) and $2 (the conversation)".
func formatParameters(parameters []string) string {
	words := make([]string, len(parameters))
	for i, p := range parameters {
		words[i] = fmt.Sprintf("$%d (%s)", i+1, p)
	}
	return strings.Join(words, " and ")
}

// tablesReadSQL lists the tables that the transaction has read, with their row-level security
// and the events on which no trigger fires. The numbers are the bits of pg_trigger.tgtype.
const tablesReadSQL = `select c.oid::regclass::text,
	row_security_active(c.oid) and has_any_column_privilege(c.oid, 'select'),
	exists(select from pg_policy p, unnest(p.polroles) r where p.polrelid = c.oid and p.polpermissive and p.polcmd in ('r', '*')
		and case when r = 0 then true else pg_has_role(r, 'usage') end) and pg_relation_size(c.oid) = 0,
	(select string_agg(event, ', ') from (values ('delete', 8), ('update', 16), ('truncate', 32)) e(event, mask)
		where not exists(select from pg_trigger t where t.tgrelid = c.oid and not t.tgisinternal and t.tgenabled <> 'D' and t.tgtype & mask <> 0))
from pg_class c
where c.relkind in ('r', 'p') and not c.relispartition and c.relnamespace <> 'pg_catalog'::regnamespace
	and c.oid in (select relation from pg_locks where pid = pg_backend_pid())
order by 1`

// tableInfo is a row of tablesReadSQL.
type tableInfo struct {
	name            string
	rowSecurity     bool   // row-level security applies to the role
	empty           bool   // a policy applies, but there are no rows to test it with
	missingTriggers string // events without a trigger
}

// inspect runs each query with unknown ids, and examines the tables that it reads.
func (s *Source) inspect(ctx context.Context) error {
	var errs []error
	seen := map[string]bool{}
	for _, q := range s.opts.queries() {
		args := arguments(unknownID, unknownID)[:len(q.parameters)]
		tables, err := s.tablesOf(ctx, q.sql, args)
		if isTypeMismatch(err) {
			tables, err = s.tablesOf(ctx, q.sql, make([][]byte, len(args)))
		}
		switch e := statementError(err); {
		case e != nil && (e.Code == "P0001" || e.Code == "P0002" || isTypeMismatch(err)): // raised by a user-defined function
			s.opts.Logger.Warn("a directory query fails for unknown ids, so their clients are told to retry: return false or no row instead", "error", q.wrapError(err))
		case e != nil:
			errs = append(errs, q.wrapError(err))
		case err != nil:
			return fmt.Errorf("directory in PostgreSQL: %w", connectionError(err))
		}
		for _, t := range tables {
			if !seen[t.name] {
				seen[t.name] = true
				errs = append(errs, s.inspectTable(ctx, q, t))
			}
		}
	}
	if ok, _ := s.decide(ctx, s.opts.Access, unknownID, unknownID); ok { // errors were reported above
		s.opts.Logger.Warn("directory.access admits a made-up user to a made-up conversation: it may admit everyone")
	}
	if s.onReplica() {
		s.opts.Logger.Warn("the directory's queries go to a read replica, which may lag: its lag delays changes of access")
	}
	return errors.Join(errs...)
}

func (s *Source) tablesOf(ctx context.Context, sql string, args [][]byte) (tables []tableInfo, err error) {
	err = s.run(ctx, statement{sql: sql, args: args}, statement{sql: tablesReadSQL, each: func(row [][]byte, _ []pgconn.FieldDescription) bool {
		tables = append(tables, tableInfo{string(row[0]), string(row[1]) == "t", string(row[2]) == "t", string(row[3])})
		return true
	}})
	return tables, err
}

func (s *Source) inspectTable(ctx context.Context, q query, t tableInfo) error {
	if s.opts.Listen != "" && t.missingTriggers != "" {
		s.opts.Logger.Warn("a table that the directory reads lacks a trigger, so it sends no notification for such a change: see docs/how-to/external-directory.md", "table", t.name, "events", t.missingTriggers)
	}
	if !t.rowSecurity {
		return nil
	}
	visible, err := s.evaluate(ctx, "select 1 from "+t.name+" limit 1", nil) // regclass has already quoted the name
	switch {
	case err == nil && visible.row:
		return nil
	case err == nil && t.empty:
		s.opts.Logger.Warn("a table that the directory reads has row-level security and no rows to test it with", "table", t.name)
		return nil
	case err != nil && !isPermanent(err):
		return fmt.Errorf("directory.%s: cannot test the row-level security of table %s: %w", q.name, t.name, err)
	}
	return fmt.Errorf("directory.%s: row-level security hides every row of table %s from this role: add a SELECT policy for the role, or give it BYPASSRLS", q.name, t.name)
}
