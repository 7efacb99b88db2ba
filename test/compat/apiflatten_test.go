//go:build compat

package compat

import (
	"go/token"
	"go/types"
	"strings"
)

const (
	modulePath = "github.com/statuswire/statuswire"
	// exportedPrefix is added to the flattened name of a public object, so that it counts as
	// exported.
	exportedPrefix = "PUBLIC:"
)

// flatAPI is the Go API of a source tree, copied into a single package.
//
// apidiff compares the types of other packages by import path and name alone. It would
// miss a field removed from an internal type, and report an internal type that moved. Within
// one package it does what we need: it follows exported names to the unexported types behind
// them, and compares those by their fields and methods, whatever they are called. So public
// objects become exported names here, and internal types unexported ones.
type flatAPI struct {
	pkg    *types.Package
	copies map[string]*types.Named
	usable typeSet // if not nil, all other types lose their members
}

// isPublic reports whether another module can import the package.
func isPublic(importPath string) bool { return !strings.Contains(importPath+"/", "/internal/") }

func inModule(p *types.Package) bool {
	return p != nil && strings.HasPrefix(p.Path()+"/", modulePath+"/")
}

func flatten(public []*types.Package, usable typeSet) *types.Package {
	f := flatAPI{pkg: types.NewPackage("api", "api"), copies: map[string]*types.Named{}, usable: usable}
	for _, obj := range exportsOf(public) {
		f.pkg.Scope().Insert(f.object(obj))
	}
	return f.pkg
}

func shortPath(p *types.Package) string {
	if p.Path() == modulePath {
		return p.Name()
	}
	return strings.TrimPrefix(p.Path(), modulePath+"/")
}

func (f flatAPI) object(obj types.Object) types.Object {
	name, typ := exportedPrefix+shortPath(obj.Pkg())+"."+obj.Name(), f.copy(obj.Type())
	switch obj := obj.(type) {
	case *types.Const:
		return types.NewConst(token.NoPos, f.pkg, name, typ, obj.Val())
	case *types.Func:
		return types.NewFunc(token.NoPos, f.pkg, name, typ.(*types.Signature))
	case *types.TypeName:
		if named, ok := typ.(*types.Named); ok && !obj.IsAlias() {
			return named.Obj()
		}
		return types.NewTypeName(token.NoPos, f.pkg, name, typ)
	}
	return types.NewVar(token.NoPos, f.pkg, name, typ)
}

// copy returns t with every type of the module replaced by its copy.
func (f flatAPI) copy(t types.Type) types.Type {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		return f.named(t)
	case *types.Pointer:
		return types.NewPointer(f.copy(t.Elem()))
	case *types.Slice:
		return types.NewSlice(f.copy(t.Elem()))
	case *types.Array:
		return types.NewArray(f.copy(t.Elem()), t.Len())
	case *types.Map:
		return types.NewMap(f.copy(t.Key()), f.copy(t.Elem()))
	case *types.Chan:
		return types.NewChan(t.Dir(), f.copy(t.Elem()))
	case *types.Signature:
		return f.signature(nil, t)
	case *types.Struct:
		var fields []*types.Var
		for v := range t.Fields() {
			fields = append(fields, types.NewField(token.NoPos, f.pkg, v.Name(), f.fieldType(v), v.Embedded()))
		}
		return types.NewStruct(fields, nil)
	case *types.Interface:
		return f.iface(nil, t)
	default:
		return t
	}
}

var incomparable = types.NewSlice(types.Typ[types.Int])

// fieldType copies the type of a field. Of a hidden field, only its comparability matters.
func (f flatAPI) fieldType(field *types.Var) types.Type {
	switch {
	case !isHidden(field):
		return f.copy(field.Type())
	case types.Comparable(field.Type()):
		return types.Typ[types.Int]
	}
	return incomparable
}

// opaque returns an underlying type for t that promises nothing but its kind.
func (f flatAPI) opaque(t *types.Named) types.Type {
	hidden := "_" + t.String()
	switch t.Underlying().(type) {
	case *types.Struct:
		return types.NewStruct([]*types.Var{types.NewField(token.NoPos, f.pkg, hidden, incomparable, false)}, nil)
	case *types.Interface:
		seal := types.NewFunc(token.NoPos, f.pkg, hidden, types.NewSignatureType(nil, nil, nil, nil, nil, false))
		return types.NewInterfaceType([]*types.Func{seal}, nil)
	}
	return f.copy(t.Underlying())
}

func (f flatAPI) named(t *types.Named) types.Type {
	if !inModule(t.Obj().Pkg()) {
		return t
	}
	name := types.TypeString(t, shortPath)
	if isPublic(t.Obj().Pkg().Path()) && t.Obj().Exported() {
		name = exportedPrefix + name
	}
	if c, ok := f.copies[name]; ok {
		return c
	}
	c := types.NewNamed(types.NewTypeName(token.NoPos, f.pkg, name, nil), nil, nil)
	f.copies[name] = c
	if f.usable != nil && !f.usable[t.Obj()] {
		c.SetUnderlying(f.opaque(t))
		return c
	}
	if i, ok := t.Underlying().(*types.Interface); ok {
		c.SetUnderlying(f.iface(types.NewParam(token.NoPos, f.pkg, "", c), i))
		return c
	}
	c.SetUnderlying(f.copy(t.Underlying()))
	for m := range t.Methods() {
		var receiver types.Type = c
		if _, ok := m.Signature().Recv().Type().(*types.Pointer); ok {
			receiver = types.NewPointer(c)
		}
		c.AddMethod(types.NewFunc(token.NoPos, f.pkg, m.Name(), f.signature(types.NewParam(token.NoPos, f.pkg, "", receiver), m.Signature())))
	}
	return c
}

func (f flatAPI) iface(receiver *types.Var, i *types.Interface) *types.Interface {
	var methods []*types.Func
	for m := range i.Methods() {
		methods = append(methods, types.NewFunc(token.NoPos, f.pkg, m.Name(), f.signature(receiver, m.Signature())))
	}
	return types.NewInterfaceType(methods, nil)
}

func (f flatAPI) signature(receiver *types.Var, s *types.Signature) *types.Signature {
	return types.NewSignatureType(receiver, nil, nil, f.tuple(s.Params()), f.tuple(s.Results()), s.Variadic())
}

func (f flatAPI) tuple(t *types.Tuple) *types.Tuple {
	var vars []*types.Var
	for v := range t.Variables() {
		vars = append(vars, types.NewParam(token.NoPos, f.pkg, "", f.copy(v.Type())))
	}
	return types.NewTuple(vars...)
}
