//go:build compat

package compat

import (
	"go/token"
	"go/types"
	"slices"
	"testing"
)

// A released export can never be removed, so each addition must show in a review.
func TestGoAPIMatchesListing(t *testing.T) {
	t.Parallel()
	checkListing(t, "testdata/api.txt", listAPI(publicPackages(t, repoRoot(t))), "Put new code under internal/.")
}

// listAPI returns a sorted line for each exported name, field and method. It includes the
// internal types that programs can use.
func listAPI(public []*types.Package) []string {
	var l apiListing
	for _, obj := range exportsOf(public) {
		l.object(obj)
	}
	for name := range usableTypes(public) {
		l.members(name.Type().(*types.Named))
	}
	slices.Sort(l.lines)
	return l.lines
}

type apiListing struct {
	lines []string
}

func (l *apiListing) object(obj types.Object) {
	name := shortPath(obj.Pkg()) + "." + obj.Name()
	switch obj := obj.(type) {
	case *types.Const:
		l.add(name+" const", obj.Type())
	case *types.Var:
		l.add(name+" var", obj.Type())
	case *types.Func:
		l.add(name, obj.Type())
	case *types.TypeName:
		if obj.IsAlias() {
			l.add(name+" =", types.Unalias(obj.Type()))
		}
	}
}

func (l *apiListing) add(prefix string, t types.Type) {
	if s, ok := t.(*types.Signature); ok { // parameter names are not part of the API
		t = types.NewSignatureType(nil, nil, nil, withoutNames(s.Params()), withoutNames(s.Results()), s.Variadic())
	}
	l.lines = append(l.lines, prefix+" "+types.TypeString(t, (*types.Package).Name))
}

func withoutNames(t *types.Tuple) *types.Tuple {
	var vars []*types.Var
	for v := range t.Variables() {
		vars = append(vars, types.NewParam(token.NoPos, nil, "", v.Type()))
	}
	return types.NewTuple(vars...)
}

func (l *apiListing) members(t *types.Named) {
	name := shortPath(t.Obj().Pkg()) + "." + t.Obj().Name()
	methods := t.Methods()
	switch u := t.Underlying().(type) {
	case *types.Struct:
		l.lines = append(l.lines, name+" type struct")
		for field := range u.Fields() {
			if field.Embedded() {
				l.add(name+" embeds", field.Type())
			} else if field.Exported() {
				l.add(name+"."+field.Name()+" field", field.Type())
			}
		}
	case *types.Interface:
		l.lines, methods = append(l.lines, name+" type interface"), u.Methods()
	default:
		l.add(name+" type", u)
	}
	for m := range methods {
		if m.Exported() {
			l.add(name+"."+m.Name(), m.Type())
		}
	}
}
