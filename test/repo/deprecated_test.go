package repo_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// TestBenchExportsAreDeprecated reads the files of every platform. Fields and methods are
// deprecated with their type.
func TestBenchExportsAreDeprecated(t *testing.T) {
	t.Parallel()
	paths, err := filepath.Glob("bench/*.go")
	testkit.Must(t, err)
	exports := 0
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		testkit.Must(t, err)
		for name, doc := range topLevelDocs(file) {
			if !token.IsExported(name) {
				continue
			}
			exports++
			if !strings.Contains("\n\n"+doc, "\n\nDeprecated: ") {
				t.Errorf("%s exports %s: move it to bench/internal, or mark it as deprecated", path, name)
			}
		}
	}
	if exports == 0 {
		t.Error("no export was found")
	}
}

// topLevelDocs returns the comment of each package-level name, including that of its group.
func topLevelDocs(file *ast.File) map[string]string {
	docs := map[string]string{}
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			if decl.Recv == nil {
				docs[decl.Name.Name] = decl.Doc.Text()
			}
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				switch spec := spec.(type) {
				case *ast.TypeSpec:
					docs[spec.Name.Name] = decl.Doc.Text() + "\n" + spec.Doc.Text()
				case *ast.ValueSpec:
					for _, name := range spec.Names {
						docs[name.Name] = decl.Doc.Text() + "\n" + spec.Doc.Text()
					}
				}
			}
		}
	}
	return docs
}
