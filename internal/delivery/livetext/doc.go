// Package livetext has the rules of the option text=live, with which a subscriber gets each part of a run
// from its start, and then exactly continued. See ADR 0070.
//
// A Table remembers what one subscription has been sent. For each status of a run, Table.Needs says whether
// the run must be loaded first, and Table.Take says what is sent.
//
//	status                                        needs      sent
//	the start of a run, or its first text         nothing    the status, or the text as a replacement
//	any other status of an unknown run            the text   all parts as replacements, then as below
//	a delta that a load has covered               nothing    nothing
//	a delta at offset 0                           nothing    its text as a replacement
//	a delta that continues what was sent          nothing    its text
//	any other delta, or one too many of a replay  the text   all parts as replacements
//	a restart that does not resume                nothing    an empty replacement of each part
//
// Loading is the only repair, so forgetting is always safe. If a run or a part cannot be loaded, a delta that
// does not continue is sent as a marked tail.
//
// The package performs no I/O and takes no locks. The stage in package topic waits, loads and delivers.
package livetext
