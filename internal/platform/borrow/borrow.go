// Package borrow converts between bytes and strings without copying them, for code that runs once
// per status. A result is valid only for as long as its argument is unchanged.
package borrow

import "unsafe"

// String returns b as a string, which must not be retained.
func String(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// Bytes returns s as bytes, which must not be modified.
func Bytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
