package postgres

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// PostgreSQL type OIDs.
const (
	boolType = 16
	voidType = 2278
)

// outcome is the result of a boolean query: the first column of its first row that is not
// falsy, or else of its last row.
type outcome struct {
	row     bool // at least one row was returned
	falsy   bool // isFalsy is true for all rows
	value   string
	boolean bool // the column is of type boolean
	failed  bool // probes only: the query rejects NULL
}

func (s *Source) evaluate(ctx context.Context, sql string, args [][]byte) (o outcome, err error) {
	err = s.run(ctx, statement{sql, args, func(row [][]byte, fields []pgconn.FieldDescription) bool {
		o = outcome{row: true}
		if len(row) > 0 {
			o.value = strings.ToLower(strings.TrimSpace(string(row[0])))
			o.boolean = fields[0].DataTypeOID == boolType
			o.falsy = fields[0].DataTypeOID != voidType && isFalsy(o.value)
		}
		return o.falsy
	}})
	return o, err
}

func isFalsy(value string) bool {
	n, err := strconv.ParseFloat(value, 64)
	isZero := err == nil && n == 0
	return isZero || slices.Contains([]string{"", "f", "false", "n", "no", "off", "null", "none", "deny", "denied", "{}", "[]"}, value)
}

func isTruthy(value string) bool {
	return slices.Contains([]string{"1", "t", "true", "y", "yes", "on"}, value)
}

// probe evaluates the query with NULL in place of some ids.
func (s *Source) probe(ctx context.Context, sql string, args [][]byte) (outcome, error) {
	o, err := s.evaluate(ctx, sql, args)
	if isPermanent(err) {
		return outcome{failed: true}, nil
	}
	return o, err
}

// baseline returns the result of a probe with NULL for all ids. It is cached per endpoint.
func (s *Source) baseline(ctx context.Context, sql string, parameters int) (outcome, error) {
	ep := s.queries.Load()
	if o, ok := ep.baselines.Load(sql); ok {
		return o.(outcome), nil
	}
	o, err := s.probe(ctx, sql, make([][]byte, parameters))
	if err == nil {
		ep.baselines.Store(sql, o)
	}
	return o, err
}

// decide runs a boolean query. If the query returns no row for an unknown id, any row means
// true, whatever its value: "select is_admin from members where …". Otherwise the value
// decides: "select exists(…)", or "select owner_id = $1 from conversations where id = $2". The
// value also decides for a query that cannot be probed.
func (s *Source) decide(ctx context.Context, sql string, ids ...string) (bool, error) {
	args := arguments(ids...)
	got, err := s.evaluate(ctx, sql, args)
	switch {
	case isTypeMismatch(err):
		return false, nil
	case err != nil || !got.row:
		return false, err
	case isTruthy(got.value):
		return true, nil
	}
	unknown, err := s.baseline(ctx, sql, len(args))
	switch {
	case err != nil:
		return false, err
	case !got.falsy: // "guest" or -1 denies if an unknown user gets the same value
		return !unknown.row || unknown.value != got.value, nil
	case unknown.row || unknown.failed:
		return false, nil
	}
	for i := 0; len(args) > 1 && i < len(args); i++ {
		partial := slices.Clone(args)
		partial[i] = nil
		if unknown, err = s.probe(ctx, sql, partial); err != nil || unknown.row || unknown.failed {
			return false, err
		}
	}
	if got.boolean && !s.warnedFalseRow.Swap(true) {
		s.opts.Logger.Warn("a directory query returned a row with false, which counts as yes because it returns no row for unknown ids: if false should deny, move the condition into the where clause", "query", sql)
	}
	return true, nil
}
