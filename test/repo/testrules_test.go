package repo_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// minRealTimeBound is the shortest timeout that a test may use for an expected event. Shorter
// timeouts are flaky on a busy machine.
const minRealTimeBound = 10 * time.Second

const (
	localHelper = "local copy of a shared helper: use testkit.Must or testkit.Eventually"
	shortBound  = "real-time bound below 10 s: use testkit.WaitLimit, synctest or a TestStress function"
	plainFlush  = "Flush waits only 10 s, however much is queued: use FlushTimeout(testkit.WaitLimit)"
)

func TestTestsUseTestkitAndGenerousBounds(t *testing.T) {
	t.Parallel()
	testkit.Must(t, filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if name := entry.Name(); entry.IsDir() && path != "." && (name[0] == '.' || name == "node_modules" || name == "testdata" || name == "bin") {
			return fs.SkipDir
		}
		isHelper := strings.HasPrefix(filepath.ToSlash(path), "internal/testutil/") && strings.HasSuffix(path, ".go")
		if isHelper || strings.HasSuffix(path, "_test.go") {
			for _, violation := range testRuleViolations(t, path, nil) {
				t.Error(violation)
			}
		}
		return nil
	}))
}

func TestTestRuleViolationsAreRecognized(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]string{
		`func must() {}`:                 localHelper,
		`func (r *rig) eventually() {}`:  localHelper,
		`func f() { must := func() {} }`: localHelper,

		`func f() { nc.Flush() }`:                    plainFlush,
		`func f() { testkit.Must(t, h.nc.Flush()) }`: plainFlush,
		`func f() { sourceConn.Flush() }`:            plainFlush,
		`func f() { enc.Flush() }`:                   "",

		`func f() { if time.Since(a) > time.Second { t.Error() } }`:                            shortBound,
		`func f() { if d := time.Since(a); d >= 500*time.Millisecond { t.Fatal() } }`:          shortBound,
		`func f() { select { case <-time.After(9 * time.Second): t.Fatalf("") } }`:             shortBound,
		`func f() { m, err := sub.NextMsg(time.Second); testkit.Must(t, err) }`:                shortBound,
		`func f() { m, err := nc.Request("", nil, time.Second); if err != nil { t.Fatal() } }`: shortBound,
		`func f() { if _, err := sub.NextMsg(time.Second); err != nil { t.Fatal() } }`:         shortBound,

		`func f() { if time.Since(a) > 10*time.Second { t.Error() } }`:                         "",
		`func f() { if time.Since(a) < time.Second { t.Error() } }`:                            "",
		`func f() { select { case <-c: t.Fatal(); case <-time.After(time.Second): } }`:         "",
		`func f() { if _, err := sub.NextMsg(time.Second); err == nil { t.Fatal() } }`:         "",
		`func TestStressX() { if time.Since(a) > time.Second { t.Error() } }`:                  "",
		`import "testing/synctest"; func f() { if time.Since(a) > time.Second { t.Error() } }`: "",
	} {
		violations := testRuleViolations(t, "x_test.go", "package x; "+source)
		if _, got, _ := strings.Cut(strings.Join(violations, "\n"), ": "); got != want {
			t.Errorf("%s: got %q, want %q", source, got, want)
		}
	}
}

// testRuleViolations checks source, or the file at path if source is nil. It recognizes only
// literal bounds that fail the test directly. A file that imports synctest may have any bound,
// because the syntax does not show which of its functions run in a bubble.
func testRuleViolations(t *testing.T, path string, source any) (violations []string) {
	t.Helper()
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
	testkit.Must(t, err)
	fakeClock := false
	for _, spec := range file.Imports {
		fakeClock = fakeClock || spec.Path.Value == `"testing/synctest"`
	}
	for _, decl := range file.Decls {
		function, ok := decl.(*ast.FuncDecl)
		exempt := fakeClock || ok && strings.HasPrefix(function.Name.Name, "TestStress")
		ast.Inspect(decl, func(n ast.Node) bool {
			if name := declaredFunction(n); name == "must" || name == "eventually" {
				violations = append(violations, positions.Position(n.Pos()).String()+": "+localHelper)
			}
			if call, ok := n.(*ast.CallExpr); ok && natsFlush.MatchString(types.ExprString(call.Fun)) {
				violations = append(violations, positions.Position(n.Pos()).String()+": "+plainFlush)
			}
			for _, bound := range upperBounds(n) {
				if !exempt && isShortDuration(bound) {
					violations = append(violations, positions.Position(bound.Pos()).String()+": "+shortBound)
				}
			}
			return true
		})
	}
	return violations
}

// natsFlush recognizes a NATS connection by its usual names.
var natsFlush = regexp.MustCompile(`(\bnc|Conn)\.Flush$`)

// declaredFunction returns the name of the function, method or closure that n declares, if any.
func declaredFunction(n ast.Node) string {
	switch n := n.(type) {
	case *ast.FuncDecl:
		return n.Name.Name
	case *ast.AssignStmt:
		if _, ok := n.Rhs[0].(*ast.FuncLit); ok {
			return types.ExprString(n.Lhs[0])
		}
	}
	return ""
}

// upperBounds returns the durations after which n fails the test. Some may be nil.
func upperBounds(n ast.Node) (bounds []ast.Expr) {
	natsWaits := []string{".NextMsg", ".Request", ".RequestMsg"}
	switch n := n.(type) {
	case *ast.CommClause:
		if failsTest(n.Body) {
			bounds = append(bounds, lastArgument(n.Comm, "time.After"))
		}
	case *ast.IfStmt:
		if failsOnError(n) {
			bounds = append(bounds, lastArgument(n.Init, natsWaits...))
		}
		c, ok := n.Cond.(*ast.BinaryExpr)
		if ok && (c.Op == token.GTR || c.Op == token.GEQ) && failsTest(n.Body.List) &&
			(lastArgument(c.X, "time.Since") != nil || lastArgument(n.Init, "time.Since") != nil) {
			bounds = append(bounds, c.Y)
		}
	case *ast.BlockStmt:
		for i := 1; i < len(n.List); i++ {
			if next, ok := n.List[i].(*ast.IfStmt); (!ok || next.Init == nil) && failsOnError(n.List[i]) {
				bounds = append(bounds, lastArgument(n.List[i-1], natsWaits...))
			}
		}
	}
	return bounds
}

// lastArgument returns the last argument of the call in n, if the callee ends in one of the suffixes.
func lastArgument(n ast.Node, suffixes ...string) ast.Expr {
	switch n := n.(type) {
	case *ast.AssignStmt:
		return lastArgument(n.Rhs[0], suffixes...)
	case *ast.ExprStmt:
		return lastArgument(n.X, suffixes...)
	case *ast.UnaryExpr:
		return lastArgument(n.X, suffixes...)
	case *ast.CallExpr:
		for _, suffix := range suffixes {
			if len(n.Args) > 0 && strings.HasSuffix(types.ExprString(n.Fun), suffix) {
				return n.Args[len(n.Args)-1]
			}
		}
	}
	return nil
}

var failureCall = regexp.MustCompile(`^[\w.]+\.(Fatal|Error)f?\(`)

func failsTest(body []ast.Stmt) bool {
	if len(body) == 0 {
		return false
	}
	first, ok := body[0].(*ast.ExprStmt)
	return ok && failureCall.MatchString(types.ExprString(first.X))
}

func failsOnError(s ast.Stmt) bool {
	if s, ok := s.(*ast.IfStmt); ok {
		first, _, _ := strings.Cut(types.ExprString(s.Cond), " || ")
		return first == "err != nil" && failsTest(s.Body.List)
	}
	arg, ok := lastArgument(s, "testkit.Must").(*ast.Ident)
	return ok && arg.Name == "err"
}

// isShortDuration reports whether e is a literal such as 5*time.Second below minRealTimeBound.
func isShortDuration(e ast.Expr) bool {
	if e == nil {
		return false
	}
	factor, unitName, isProduct := strings.Cut(types.ExprString(e), " * ")
	if !isProduct {
		factor, unitName = "1", factor
	}
	n, err := strconv.ParseInt(factor, 0, 64)
	unit, known := map[string]time.Duration{"time.Millisecond": time.Millisecond, "time.Second": time.Second}[unitName]
	return err == nil && known && time.Duration(n)*unit < minRealTimeBound
}
