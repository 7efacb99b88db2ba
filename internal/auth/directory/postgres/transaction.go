package postgres

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"
)

// statement is SQL with parameters in text format. A nil parameter is NULL.
type statement struct {
	sql  string
	args [][]byte
	// each is called for each row until it returns false. The values are valid during the call.
	each func(row [][]byte, fields []pgconn.FieldDescription) bool
}

func arguments(values ...string) [][]byte {
	args := make([][]byte, len(values))
	for i, v := range values {
		args[i] = []byte(v)
	}
	return args
}

// setUpSQL applies the settings of one transaction, and reports whether this is a replica.
const setUpSQL = `select pg_is_in_recovery(), set_config('statement_timeout', $1, true),
	set_config('search_path', coalesce(nullif($2, ''), current_setting('search_path')), true)`

// run executes the statements in one read-only transaction. If the connection fails before
// any row is read, it tries once more on another one.
func (s *Source) run(ctx context.Context, statements ...statement) error {
	ctx, cancel := context.WithTimeout(ctx, s.opts.Timeout+500*time.Millisecond) // let statement_timeout fire first
	defer cancel()
	read, err := s.runOnce(ctx, statements)
	if err != nil && !read && ctx.Err() == nil && statementError(err) == nil {
		_, err = s.runOnce(ctx, statements)
	}
	return err
}

// runOnce sends the whole transaction in one round trip, with unnamed statements. It ends with
// a rollback, which also undoes any setting that a configured query changes.
func (s *Source) runOnce(ctx context.Context, statements []statement) (read bool, err error) {
	pooled, err := s.acquire(ctx)
	if err != nil {
		return false, err
	}
	defer pooled.Release() // closes a connection that is still in a transaction
	conn := pooled.Conn().PgConn()
	all := slices.Concat(s.begin(), statements, []statement{{sql: "rollback"}})
	pipeline := conn.StartPipeline(ctx)
	for _, st := range all {
		pipeline.SendQueryParams(st.sql, st.args, nil, nil, nil)
	}
	err = pipeline.Sync()
	for i := 0; err == nil && i < len(all); i++ {
		var result any
		result, err = pipeline.GetResults()
		rows, ok := result.(*pgconn.ResultReader)
		if err != nil || !ok {
			continue
		}
		for more := all[i].each != nil; more && rows.NextRow(); {
			read = read || i >= len(all)-1-len(statements)
			more = all[i].each(rows.Values(), rows.FieldDescriptions())
		}
		_, err = rows.Close()
	}
	closeErr := pipeline.Close()
	if err == nil {
		err = closeErr
	}
	if !conn.IsClosed() && conn.TxStatus() != 'I' { // an error skips the rest of the pipeline
		_ = conn.Exec(ctx, "rollback").Close()
	}
	return read, err
}

// acquire takes a connection from the pool, which may have to open one.
func (s *Source) acquire(ctx context.Context) (*pgxpool.Conn, error) {
	pooled, err := s.pool.Acquire(ctx)
	return pooled, s.queries.Load().explain(err)
}

// begin returns the statements that start every transaction.
func (s *Source) begin() []statement {
	return []statement{{sql: "begin read only"}, {
		sql:  setUpSQL,
		args: arguments(strconv.FormatInt(s.opts.Timeout.Milliseconds(), 10), s.queries.Load().searchPath),
		each: func(row [][]byte, _ []pgconn.FieldDescription) bool {
			if string(row[0]) == "t" {
				now := time.Now()
				s.replicaSeen.Store(&now)
			}
			return false
		},
	}}
}

// statementError returns the database's error for a failed statement, or nil for a connection
// failure.
func statementError(err error) *pgconn.PgError {
	var e *pgconn.PgError
	if !errors.As(err, &e) || errors.As(err, new(*pgconn.ConnectError)) {
		return nil
	}
	connectionLost := e.SeverityUnlocalized == "FATAL" || strings.HasPrefix(e.Code, "57P") || strings.HasPrefix(e.Code, "08")
	if connectionLost {
		return nil
	}
	return e
}

// isPermanent reports whether the statement would fail in the same way again, as opposed to
// a timeout, a conflict or a lack of resources.
func isPermanent(err error) bool {
	e := statementError(err)
	return e != nil && !slices.ContainsFunc([]string{"40", "53", "55", "57", "58"}, func(class string) bool { return strings.HasPrefix(e.Code, class) })
}

// isTypeMismatch reports whether an id is not a valid value of the column type. For example,
// "alice" is not a uuid, so there is no such user.
func isTypeMismatch(err error) bool {
	e := statementError(err)
	return e != nil && slices.Contains([]string{"22P02", "22003", "22007", "22008", "22021"}, e.Code) // invalid text, number, time, character
}
