package tiers

import (
	"bytes"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
)

const prefix = "//test:"

var (
	testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|\P{Ll})`)
	// directive also matches one with a stray space, which would otherwise pass for prose.
	directive = regexp.MustCompile(`^//(test:| test:\w| test: (tier|group) \w+$)`)
)

// IsTest reports whether a function of a _test.go file is a Test, Fuzz or Example function.
func IsTest(f *ast.FuncDecl) bool {
	return f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name)
}

// parseFile returns the tests of a Go file, and whether the file has a race directive.
func parseFile(name string, source []byte) (tests []Func, race bool, err error) {
	isTestFile := strings.HasSuffix(name, "_test.go")
	if !isTestFile && !bytes.Contains(source, []byte(prefix)) {
		return nil, false, nil
	}
	p := fileParser{positions: token.NewFileSet()}
	file, err := parser.ParseFile(p.positions, name, source, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, false, err
	}
	for _, group := range file.Comments {
		for _, comment := range group.List {
			if directive.MatchString(comment.Text) {
				p.unused = append(p.unused, comment)
			}
		}
	}
	defaults := Func{Package: path.Dir(name), File: name, Tier: Test}
	if isTestFile {
		p.applyRange(&defaults, file.FileStart, file.Package)
		for _, declaration := range file.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && IsTest(f) {
				test := defaults
				test.Name = f.Name.Name
				if f.Doc != nil {
					p.applyRange(&test, f.Doc.Pos(), f.Doc.End())
				}
				tests = append(tests, test)
			}
		}
	}
	for _, comment := range p.unused {
		p.report(comment, "misplaced directive: put it directly above a test, or above the package clause of a _test.go file")
	}
	return tests, defaults.Race, errors.Join(p.problems...)
}

// fileParser applies the directives of one file.
type fileParser struct {
	positions *token.FileSet
	unused    []*ast.Comment // directives that were not applied yet
	problems  []error
}

func (p *fileParser) report(comment *ast.Comment, problem string) {
	p.problems = append(p.problems, fmt.Errorf("%s: %s: %s", p.positions.Position(comment.Pos()), comment.Text, problem))
}

// applyRange applies the directives between two positions to f. The file's defaults have no name.
func (p *fileParser) applyRange(f *Func, from, to token.Pos) {
	seen := map[string]bool{}
	p.unused = slices.DeleteFunc(p.unused, func(comment *ast.Comment) bool {
		if comment.Pos() < from || comment.Pos() >= to {
			return false
		}
		text := strings.TrimSpace(strings.TrimPrefix(comment.Text, prefix))
		key, value, _ := strings.Cut(text, " ")
		switch {
		case seen[key]:
			p.report(comment, "repeated directive: keep one")
		case key == "tier" && slices.Contains([]Tier{Test, Check, Release}, Tier(value)):
			f.Tier = Tier(value)
		case key == "group" && token.IsIdentifier(value):
			f.Group = value
		case text == "browser":
			f.Browser = true
		case text == "norace":
			f.NoRace = true
		case text == "race" && f.Name == "":
			f.Race = true
		case text == "race":
			p.report(comment, "misplaced directive: put it above the package clause")
		default:
			p.report(comment, "unknown directive: write "+prefix+" and then tier test, tier check, tier release, group NAME, browser, race or norace")
		}
		seen[key] = true
		return true
	})
}
