package textenc

import "unsafe"

// These functions convert between bytes and strings without copying them, for code that runs once
// per status. A result is valid only for as long as its argument is unchanged.

// BorrowString returns b as a string, which must not be retained.
func BorrowString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// BorrowBytes returns s as bytes, which must not be modified.
func BorrowBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
