// Package text keeps track of a run's text: its deltas, their message ids, the chunks in which
// they are stored, and a preview.
//
//	Parse ─▶ Text.Reserve ─▶ (STATUS stores it) ─▶ Text.Append ─▶ Draft ─▶ Chunk ─▶ Page
//
// The package performs no I/O, reads no clock and takes no locks. Package journal stores the
// chunks, and package runs connects the two.
package text
