//go:build compat

package compat

import (
	"go/types"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/statuswire/statuswire/admin"
)

// inputOnly lists the structs and fields that this module reads, but never fills for a program.
// Types cannot show that, so every other field counts as a source of values.
var inputOnly = []string{
	"authcallout.Deps",
	"authcallout.WitnessDeps",
	"edge.Deps",
	"gateway.Deps",
	"admin.Options.Fleet",
	"admin.Options.KeyGuard",
	"admin.Options.KeyTokens",
	"admin.Options.Keyring",
	"admin.Options.Links",
}

func TestGoAPIFillsNoInputOnlyField(t *testing.T) {
	t.Parallel()
	defaults := reflect.ValueOf(admin.DefaultOptions())
	for _, name := range inputOnly {
		if field, ok := strings.CutPrefix(name, "admin.Options."); ok && !defaults.FieldByName(field).IsNil() {
			t.Errorf("%s has a default: remove it from inputOnly", name)
		}
	}
}

// typeSet is a set of the module's named types.
type typeSet map[*types.TypeName]bool

// usableTypes returns the types that another module can construct, obtain or implement.
// All others are opaque. docs/contributing/compatibility.md states the rule.
func usableTypes(public []*types.Package) typeSet {
	r := reach{exports: exportsOf(public), usable: typeSet{}, obtained: typeSet{}}
	for _, obj := range r.exports {
		switch obj := obj.(type) {
		case *types.Func:
			r.call(obj.Signature())
		case *types.TypeName:
			r.supply(obj.Type())
		default:
			r.obtain(obj.Type())
		}
	}
	// A type that was found later may implement an interface that was met earlier.
	for found := 0; found < len(r.usable); {
		found = len(r.usable)
		for _, t := range r.unimplemented {
			r.supply(t)
		}
	}
	return r.usable
}

func exportsOf(public []*types.Package) (exports []types.Object) {
	for _, p := range public {
		for _, name := range p.Scope().Names() {
			if obj := p.Scope().Lookup(name); obj.Exported() {
				exports = append(exports, obj)
			}
		}
	}
	return exports
}

// reach follows values between a program and this module, in both directions.
type reach struct {
	exports       []types.Object
	usable        typeSet
	obtained      typeSet // the usable types, without the interfaces that are only supplied
	unimplemented []*types.Named
}

// obtain follows a type of which a program can have a working value.
func (r *reach) obtain(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		r.obtainNamed(t)
	case *types.Map:
		r.obtain(t.Key())
		r.obtain(t.Elem())
	case interface{ Elem() types.Type }:
		r.obtain(t.Elem())
	case *types.Struct:
		r.obtainFields("", t)
	case *types.Interface:
		forExportedMethods(t, r.obtain)
	case *types.Signature:
		r.call(t)
		r.supply(t) // the program may also replace it
	}
}

func (r *reach) obtainNamed(t *types.Named) {
	for arg := range t.TypeArgs().Types() {
		r.obtain(arg)
	}
	if !inModule(t.Obj().Pkg()) || r.obtained[t.Obj()] {
		return
	}
	r.obtained[t.Obj()] = true
	r.usable[t.Obj()] = true
	for m := range t.Methods() {
		if m.Exported() {
			r.call(m.Signature())
		}
	}
	if s, ok := t.Underlying().(*types.Struct); ok {
		r.obtainFields(types.TypeString(t, shortPath), s)
	} else {
		r.obtain(t.Underlying())
	}
}

func (r *reach) obtainFields(owner string, s *types.Struct) {
	for field := range s.Fields() {
		switch {
		case isHidden(field):
		case slices.Contains(inputOnly, owner), slices.Contains(inputOnly, owner+"."+field.Name()):
			r.supply(field.Type())
		default:
			r.obtain(field.Type())
		}
	}
}

// call follows a function that a program can call.
func (r *reach) call(s *types.Signature) {
	forVariables(s.Params(), r.supply)
	forVariables(s.Results(), r.obtain)
}

// supply follows a type that a program passes in.
func (r *reach) supply(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Pointer:
		if _, isNamed := types.Unalias(t.Elem()).(*types.Named); !isNamed || r.canName(t) {
			r.obtain(t)
		}
	case *types.Signature:
		if r.canName(t) {
			forVariables(t.Params(), r.obtain)
			forVariables(t.Results(), r.supply)
		}
	case *types.Named:
		switch {
		case !types.IsInterface(t), !inModule(t.Obj().Pkg()), t.TypeArgs().Len() > 0:
			r.obtain(t) // an untyped constant or an unnamed struct is assignable to it
		case r.usable[t.Obj()]:
		case r.canName(t), r.canImplement(t):
			r.usable[t.Obj()] = true
			forExportedMethods(t.Underlying().(*types.Interface), r.supply)
		default:
			r.unimplemented = append(r.unimplemented, t)
		}
	default:
		r.obtain(t) // the callee may fill a slice, a map or a channel
	}
}

// canImplement reports whether a program can write each method, or take it from a usable type.
func (r *reach) canImplement(t *types.Named) bool {
	for m := range t.Underlying().(*types.Interface).Methods() {
		if !r.canName(m.Type()) && !r.hasMethod(m) {
			return false
		}
	}
	return true
}

func (r *reach) hasMethod(m *types.Func) bool {
	for name := range r.usable {
		found, _, _ := types.LookupFieldOrMethod(name.Type(), true, m.Pkg(), m.Name())
		if found != nil && types.Identical(found.Type(), m.Type()) {
			return true
		}
	}
	return false
}

// canName reports whether a program can write t in its source.
func (r *reach) canName(t types.Type) bool {
	for _, obj := range r.exports {
		if _, isType := obj.(*types.TypeName); isType && types.Identical(obj.Type(), t) {
			return true
		}
	}
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return !inModule(t.Obj().Pkg()) || t.TypeArgs().Len() > 0 // in doubt, it can
	case interface{ Elem() types.Type }:
		return r.canName(t.Elem())
	case *types.Signature:
		return r.canName(t.Params()) && r.canName(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			if !r.canName(v.Type()) {
				return false
			}
		}
	}
	return true
}

// isHidden reports whether another module can select neither the field nor anything in it.
func isHidden(field *types.Var) bool { return !field.Exported() && !field.Embedded() }

func forVariables(t *types.Tuple, visit func(types.Type)) {
	for v := range t.Variables() {
		visit(v.Type())
	}
}

func forExportedMethods(i *types.Interface, visit func(types.Type)) {
	for m := range i.Methods() {
		if m.Exported() {
			visit(m.Type())
		}
	}
}
