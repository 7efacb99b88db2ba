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
// internal types that those refer to, because outside programs can use their members too.
func listAPI(public []*types.Package) []string {
	l := apiListing{seen: map[*types.TypeName]bool{}}
	for _, p := range public {
		for _, name := range p.Scope().Names() {
			if obj := p.Scope().Lookup(name); obj.Exported() {
				l.object(obj)
			}
		}
	}
	slices.Sort(l.lines)
	return l.lines
}

type apiListing struct {
	lines []string
	seen  map[*types.TypeName]bool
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
		} else {
			l.follow(obj.Type())
		}
	}
}

func (l *apiListing) add(prefix string, t types.Type) {
	if s, ok := t.(*types.Signature); ok { // parameter names are not part of the API
		t = types.NewSignatureType(nil, nil, nil, withoutNames(s.Params()), withoutNames(s.Results()), s.Variadic())
	}
	l.lines = append(l.lines, prefix+" "+types.TypeString(t, (*types.Package).Name))
	l.follow(t)
}

func withoutNames(t *types.Tuple) *types.Tuple {
	var vars []*types.Var
	for v := range t.Variables() {
		vars = append(vars, types.NewParam(token.NoPos, nil, "", v.Type()))
	}
	return types.NewTuple(vars...)
}

// follow lists the module's types that t refers to.
func (l *apiListing) follow(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for arg := range t.TypeArgs().Types() {
			l.follow(arg)
		}
		if inModule(t.Obj().Pkg()) && !l.seen[t.Obj()] {
			l.seen[t.Obj()] = true
			l.members(t.Origin())
		}
	case *types.Map:
		l.follow(t.Key())
		l.follow(t.Elem())
	case interface{ Elem() types.Type }:
		l.follow(t.Elem())
	case *types.Signature:
		l.follow(t.Params())
		l.follow(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			l.follow(v.Type())
		}
	case *types.Struct:
		for field := range t.Fields() {
			if field.Exported() || field.Embedded() {
				l.follow(field.Type())
			}
		}
	}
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
