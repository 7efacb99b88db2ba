// Package options fills in and checks the Options structs of other packages. Each package
// declares its defaults once, in DefaultOptions, and its constructor calls Fill. It also parses the
// durations that people write in settings, flags and requests.
package options

import "reflect"

// Fill returns the struct o with each zero field set to the same field of defaults. A nested
// struct is filled field by field, unless it has unexported fields, like time.Time. An empty
// slice or map that is not nil counts as set. Unexported fields of o are left unchanged.
//
// Fill uses reflection. Call it in constructors, not for each request.
func Fill[T any](o, defaults T) T {
	fill(reflect.ValueOf(&o).Elem(), reflect.ValueOf(defaults), reflect.Value.IsZero)
	return o
}

// FillNonPositive is like Fill, but also replaces negative numbers that have a default.
func FillNonPositive[T any](o, defaults T) T {
	fill(reflect.ValueOf(&o).Elem(), reflect.ValueOf(defaults), func(v reflect.Value) bool {
		return v.IsZero() || isNegative(v)
	})
	return o
}

func isNegative(v reflect.Value) bool {
	if v.CanInt() {
		return v.Int() < 0
	}
	return v.CanFloat() && v.Float() < 0
}

func fill(o, defaults reflect.Value, unset func(reflect.Value) bool) {
	for i := range o.NumField() {
		field := o.Field(i)
		d := defaults.Field(i)
		switch {
		case !field.CanSet() || d.IsZero():
		case isPlainStruct(field.Type()):
			fill(field, d, unset)
		case unset(field):
			field.Set(d)
		}
	}
}

// isPlainStruct reports whether t is a struct whose fields are all exported.
func isPlainStruct(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	for field := range t.Fields() {
		if !field.IsExported() {
			return false
		}
	}
	return true
}
