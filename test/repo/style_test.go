package repo_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestIfHeadersHideNoStatement reads the Go files of every platform, tests included.
func TestIfHeadersHideNoStatement(t *testing.T) {
	t.Parallel()
	files := token.NewFileSet()
	testkit.Must(t, filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && path != "." && (entry.Name()[0] == '.' || slices.Contains([]string{"bin", "node_modules", "testdata"}, entry.Name())):
			return filepath.SkipDir
		case !strings.HasSuffix(path, ".go"):
			return nil
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for n := range ast.Preorder(file) {
			if s, ok := n.(*ast.IfStmt); ok && hidesStatement(s) {
				t.Errorf("%s: the condition does not test this statement: give it its own line", files.Position(s.Init.Pos()))
			}
		}
		return nil
	}))
	if files.Base() == token.NewFileSet().Base() {
		t.Error("no file was read")
	}
}

func TestHiddenStatementsAreRecognized(t *testing.T) {
	t.Parallel()
	for header, want := range map[string]bool{
		"ok":                         false,
		"err := f(); err != nil":     false,
		"v, ok := m[k]; ok":          false,
		"a.b, err = f(); err != nil": false,
		"a, b := f(), g(); a != b":   false,
		"f(); ok":                    true,
		"c <- 1; ok":                 true,
		"n++; n > 1":                 true,
		"n += 2; n > 1":              true,
		"v := f(); ok":               true,
		"v := f(); a.v":              true,
		"a.b = f(); a.b != nil":      true,
		"a.b, a.c = f(); ok":         true,
		"a, b := f(), g(); a":        true,
	} {
		e, err := parser.ParseExpr("func() { if " + header + " {} }")
		testkit.Must(t, err)
		if got := hidesStatement(e.(*ast.FuncLit).Body.List[0].(*ast.IfStmt)); got != want {
			t.Errorf("if %s: got %v, want %v", header, got, want)
		}
	}
}

// hidesStatement reports whether the header does more than to name values that the condition tests.
// Of the results of one call, it has to test one.
func hidesStatement(s *ast.IfStmt) bool {
	if s.Init == nil {
		return false
	}
	assign, ok := s.Init.(*ast.AssignStmt)
	if !ok || assign.Tok != token.DEFINE && assign.Tok != token.ASSIGN {
		return true
	}
	tested := 0
	for _, target := range assign.Lhs {
		if name, ok := target.(*ast.Ident); ok && mentions(s.Cond, name.Name) {
			tested++
		}
	}
	return tested < len(assign.Rhs)
}

// mentions reports whether n uses the variable.
func mentions(n ast.Node, variable string) (found bool) {
	ast.Inspect(n, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			found = found || mentions(n.X, variable)
			return false
		case *ast.Ident:
			found = found || n.Name == variable
		}
		return !found
	})
	return found
}
