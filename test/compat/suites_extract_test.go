//go:build compat && linux

package compat

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
)

// extractTests writes the Test functions of some files in one of the release's directories, and the
// declarations that they need, as the package RELEASE/DIRECTORY of an outside module. It returns the
// functions' names by file.
//
// The package uses the current public packages, and the release's own internal ones. No change to
// the current internal packages can therefore break it. A function in testdata/helpers/DIRECTORY
// replaces the released helper of the same name, and its comment says why.
func (r *release) extractTests(t *testing.T, module, dir string, files []string) map[string][]string {
	positions := token.NewFileSet()
	sources := parseExternalTests(t, positions, filepath.Join(r.Source(t), dir))
	replacements := parseExternalTests(t, positions, r.replacedHelpers(dir))
	for name, file := range replacements {
		for _, source := range sources {
			source.Decls = slices.DeleteFunc(source.Decls, func(released ast.Decl) bool {
				return slices.ContainsFunc(file.Decls, func(own ast.Decl) bool { return functionName(own) != "" && functionName(own) == functionName(released) })
			})
		}
		sources["replaced_"+name] = file
	}

	tests, used := map[string][]string{}, names{}
	for _, file := range files {
		for _, decl := range sources[path.Base(file)].Decls {
			if name := functionName(decl); strings.HasPrefix(name, "Test") && !omittedGoTests.MatchString(name) {
				tests[file], used[name] = append(tests[file], name), true
			}
		}
	}
	kept := map[ast.Decl]bool{}
	for before := -1; before < len(kept); {
		before = len(kept)
		for _, source := range sources {
			for _, decl := range source.Decls {
				if !kept[decl] && used.need(decl) {
					kept[decl] = true
					used.addFrom(decl)
				}
			}
		}
	}

	for name, source := range sources {
		decls := slices.DeleteFunc(source.Decls, func(decl ast.Decl) bool { return !kept[decl] })
		if len(decls) == 0 {
			continue
		}
		usedHere, text := names{}, bytes.NewBufferString("package released\n")
		for _, decl := range decls {
			usedHere.addFrom(decl)
		}
		for _, spec := range source.Imports {
			if local := importName(spec); usedHere[local+"."] {
				text.WriteString("import " + local + " " + spec.Path.Value + "\n")
			}
		}
		original := readFile(t, positions.File(source.Pos()).Name())
		for _, decl := range decls { // with line directives, so that a failure names the line in the release
			start, end := positions.Position(decl.Pos()), positions.Position(decl.End())
			fmt.Fprintf(text, "//line %s:%d\n%s\n", name, start.Line, original[start.Offset:end.Offset])
		}
		r.writeGoFile(t, module, path.Join(dir, strings.TrimSuffix(name, "_test.go")+".go"), text.String())
	}
	return tests
}

// replacedHelpers returns the directory in testdata/helpers for a directory of the release.
func (r *release) replacedHelpers(dir string) string {
	if dir == r.pathOf("test/e2e") {
		dir = "test/e2e"
	}
	return filepath.Join("testdata", "helpers", dir)
}

// parseExternalTests returns a directory's test files by name, without those that see the private
// names of a package. The directory need not exist.
func parseExternalTests(t *testing.T, positions *token.FileSet, dir string) map[string]*ast.File {
	context := build.Default
	context.BuildTags = []string{"e2e", "integration"}
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	testkit.Must(t, err)
	files := map[string]*ast.File{}
	for _, p := range paths {
		matches, err := context.MatchFile(filepath.Split(p))
		testkit.Must(t, err)
		file, err := parser.ParseFile(positions, p, nil, 0)
		testkit.Must(t, err)
		isExternal := strings.HasSuffix(file.Name.Name, "test") || file.Name.Name == "e2e" // "test" and "e2e" have only tests
		if matches && isExternal {
			files[filepath.Base(p)] = file
		}
	}
	return files
}

// functionName returns NAME for a function, (RECEIVER).NAME for a method, and otherwise "".
func functionName(decl ast.Decl) string {
	f, ok := decl.(*ast.FuncDecl)
	switch {
	case !ok:
		return ""
	case f.Recv == nil:
		return f.Name.Name
	}
	return "(" + types.ExprString(f.Recv.List[0].Type) + ")." + f.Name.Name
}

// names holds what code refers to. "x" is declared in the package, "x." may be an import, and ".x"
// is a field or a method.
type names map[string]bool

func (used names) addFrom(decl ast.Decl) {
	isDeclaredHere := func(name *ast.Ident) bool { // by the parser's resolution within one file
		local, ok := name.Obj.Decl.(ast.Node)
		return ok && decl.Pos() <= local.Pos() && local.End() <= decl.End()
	}
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.SelectorExpr:
			if qualifier, ok := node.X.(*ast.Ident); ok && qualifier.Obj == nil {
				used[qualifier.Name+"."] = true
			}
			used["."+node.Sel.Name] = true
			ast.Inspect(node.X, visit)
			return false
		case *ast.Ident:
			used[node.Name] = used[node.Name] || node.Obj == nil || !isDeclaredHere(node)
		}
		return true
	}
	ast.Inspect(decl, visit)
}

// need reports whether the code needs a declaration. An exported method may implement an interface.
func (used names) need(decl ast.Decl) bool {
	if f, ok := decl.(*ast.FuncDecl); ok {
		if f.Recv == nil {
			return used[f.Name.Name]
		}
		receiver, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*"), "[")
		return used[receiver] && (f.Name.IsExported() || used["."+f.Name.Name])
	}
	return slices.ContainsFunc(decl.(*ast.GenDecl).Specs, func(spec ast.Spec) bool {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			return used[spec.Name.Name]
		case *ast.ValueSpec:
			return slices.ContainsFunc(spec.Names, func(name *ast.Ident) bool { return name.Name != "_" && used[name.Name] })
		}
		return false
	})
}

// packageName finds the name in import paths such as nats.go and jwt/v2.
var packageName = regexp.MustCompile(`(\w+?)(\.go|\.v\d+|/v\d+)?"$`)

func importName(spec *ast.ImportSpec) string {
	if spec.Name != nil {
		return spec.Name.Name
	}
	return packageName.FindStringSubmatch(spec.Path.Value)[1]
}

var internalImport = regexp.MustCompile(`"` + regexp.QuoteMeta(modulePath) + `/(internal/[\w/]+)"`)

// writeGoFile writes a file of the release into an outside module, with the internal packages that
// it imports.
func (r *release) writeGoFile(t *testing.T, module, name, text string) {
	writeFile(t, filepath.Join(module, r.Name, name), internalImport.ReplaceAllString(text, `"`+outsidePath+"/"+r.Name+`/$1"`))
	for _, dir := range matches(internalImport, text) {
		if _, err := os.Stat(filepath.Join(module, r.Name, dir, "imported")); err == nil {
			continue
		}
		writeFile(t, filepath.Join(module, r.Name, dir, "imported"), "")
		entries, err := os.ReadDir(filepath.Join(r.Source(t), dir))
		testkit.Must(t, err)
		for _, entry := range entries {
			if file := path.Join(dir, entry.Name()); !entry.IsDir() && !strings.HasSuffix(file, "_test.go") {
				r.writeGoFile(t, module, file, r.file(t, file))
			}
		}
	}
}
