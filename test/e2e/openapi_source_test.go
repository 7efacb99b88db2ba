//go:build e2e

package e2e

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/ops/adminhttp"
	"github.com/statuswire/statuswire/internal/protocol/runop"
)

// anyText stands for the part of a route pattern that is computed at run time.
const anyText = "\x00"

var (
	versionedRoute = regexp.MustCompile(`^([A-Z]+ )?/v1/[\w{}./-]+$`)
	pathParameter  = regexp.MustCompile(`\{\w+\}`)
)

// serverRoutes returns the server's route patterns, each with where it was found: the admin
// API's table, the run operations, every pattern passed to a Handle or HandleFunc, every literal that a
// request's path is compared with, and every literal that names a route below /v1/.
func serverRoutes(t *testing.T) map[string]string {
	t.Helper()
	routes := map[string]string{}
	for _, r := range append(adminhttp.Routes(), adminhttp.PublicRoutes()...) {
		routes[r.Method+" "+r.Path] = "adminhttp.Routes"
	}
	for _, op := range runop.All {
		routes[op.Method+" "+op.Path] = "runop.All"
	}
	for _, dir := range []string{"../../app", "../../internal/gateway", "../../internal/transport"} {
		err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for node := range ast.Preorder(file) {
				if pattern := routePatternOf(node); pattern != "" {
					routes[pattern] = path
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return routes
}

// routePatternOf returns the route that a node names, if any. A pattern that ends in a slash
// only mounts other routes.
func routePatternOf(node ast.Node) string {
	pattern := ""
	switch node := node.(type) {
	case *ast.BasicLit:
		pattern = versionedRoute.FindString(stringExpression(node))
	case *ast.CallExpr:
		if f, ok := node.Fun.(*ast.SelectorExpr); ok && strings.HasPrefix(f.Sel.Name, "Handle") && len(node.Args) == 2 {
			pattern = stringExpression(node.Args[0])
		}
	case *ast.BinaryExpr:
		if node.Op == token.EQL && strings.HasSuffix(types.ExprString(node.X), ".URL.Path") {
			pattern = stringExpression(node.Y)
		}
	}
	if !strings.Contains(pattern, "/") || (pattern != "/" && strings.HasSuffix(pattern, "/")) {
		return ""
	}
	return pattern
}

func stringExpression(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		return stringExpression(e.X) + stringExpression(e.Y)
	}
	return anyText
}

// matchesRoute reports whether a pattern of the server covers a documented "METHOD /path".
func matchesRoute(pattern, documented string) bool {
	if !strings.Contains(pattern, " ") {
		_, documented, _ = strings.Cut(documented, " ")
	}
	expr := strings.ReplaceAll(regexp.QuoteMeta(pathParameter.ReplaceAllString(pattern, "{}")), anyText, ".*")
	return regexp.MustCompile("^" + expr + "$").MatchString(pathParameter.ReplaceAllString(documented, "{}"))
}

func testDocumentHasEveryRoute(t *testing.T, c contract) {
	documented := slices.Sorted(maps.Keys(c.routes))
	served := serverRoutes(t)
	for pattern, where := range served {
		if !slices.ContainsFunc(documented, func(d string) bool { return matchesRoute(pattern, d) }) {
			t.Errorf("internal/protocol/openapi/openapi.yaml lacks the route %q of %s", pattern, where)
		}
	}
	// The other direction also shows that the search of the source still finds the routes.
	patterns := slices.Collect(maps.Keys(served))
	for _, d := range documented {
		if !slices.ContainsFunc(patterns, func(pattern string) bool { return matchesRoute(pattern, d) }) {
			t.Errorf("the document has %s, which was not found in the server's source", d)
		}
	}
}
