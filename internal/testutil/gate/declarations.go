package main

import (
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/testutil/tiers"
)

// declaration is a top-level declaration of a test file.
type declaration struct {
	file        string
	names       []string
	isTest      bool
	tokens      string // the source without layout and comments
	identifiers []string
	literals    []string // string literals
}

// parseDeclarations returns the declarations of a Go file, without the imports.
func parseDeclarations(file string, source []byte) ([]declaration, error) {
	files := token.NewFileSet()
	parsed, err := parser.ParseFile(files, file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var all []declaration
	add := func(node ast.Node, isTest bool, names ...*ast.Ident) {
		d := declaration{file: file, isTest: isTest}
		for _, name := range names {
			if name.Name != "_" {
				d.names = append(d.names, name.Name)
			}
		}
		d.scan(source[node.Pos()-parsed.FileStart : node.End()-parsed.FileStart])
		all = append(all, d)
	}
	ast.Inspect(parsed, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncDecl:
			add(n, tiers.IsTest(n), n.Name)
		case *ast.ValueSpec:
			add(n, false, n.Names...)
		case *ast.TypeSpec:
			add(n, false, n.Name)
		default:
			return true
		}
		return false
	})
	return all, nil
}

func (d *declaration) scan(source []byte) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	var tokens strings.Builder
	for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
		switch kind {
		case token.SEMICOLON:
			continue
		case token.IDENT:
			d.identifiers = append(d.identifiers, text)
		case token.STRING:
			value, _ := strconv.Unquote(text) // cannot fail: the file was parsed
			d.literals = append(d.literals, value)
		}
		tokens.WriteString(kind.String() + text + " ")
	}
	d.tokens = tokens.String()
}

// mentions reports whether the declaration refers to a non-Go file, by a path suffix, a glob
// pattern, or its directory in testdata.
func (d *declaration) mentions(file string) bool {
	if d.isTest && path.Dir(file) == path.Join(path.Dir(d.file), "testdata/fuzz", d.names[0]) {
		return true
	}
	return slices.ContainsFunc(d.literals, func(literal string) bool {
		if strings.HasPrefix(literal, "testdata") && strings.HasPrefix(file, path.Join(path.Dir(d.file), literal)+"/") {
			return true
		}
		if path.Ext(literal) != path.Ext(file) { // for example, a wildcard subject
			return false
		}
		parts := strings.Split(file, "/")
		matches, _ := path.Match(literal, path.Join(parts[max(0, len(parts)-1-strings.Count(literal, "/")):]...))
		return matches
	})
}

// affectedTests returns the tests of a package that are changed, and those that use a
// changed helper, directly or not. Helpers are matched by name alone, which can select too much.
func affectedTests(all []declaration, changed func(declaration) bool) (edited, indirect []declaration) {
	affected := map[string]bool{}
	take := func(into *[]declaration, match func(declaration) bool) bool {
		before := len(all)
		all = slices.DeleteFunc(slices.Clone(all), func(d declaration) bool {
			if !match(d) {
				return false
			}
			for _, name := range d.names {
				affected[name] = true
			}
			if d.isTest {
				*into = append(*into, d)
			}
			return true
		})
		return len(all) < before
	}
	for more := take(&edited, changed); more; {
		more = take(&indirect, func(d declaration) bool {
			return slices.ContainsFunc(d.identifiers, func(name string) bool { return affected[name] })
		})
	}
	return edited, indirect
}
