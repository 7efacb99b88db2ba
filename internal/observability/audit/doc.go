// Package audit writes security events to two streams: denials and exceeded limits to AUDIT,
// administrative actions and their effects to AUDIT_ADMIN. Recording never blocks the caller.
//
//	action ─▶ queue, in order ─────────▶ audit.admin.<kind> ─▶ AUDIT_ADMIN
//	event ──▶ table of open records ───▶ audit.<kind> ───────▶ AUDIT
//
// Each administrative action is one record, written at once by a dedicated goroutine, so client
// traffic cannot delay or evict it.
//
// Equal events of one user and network are aggregated into a record with a count. A record
// stays
// open for Options.Window, which doubles up to Options.MaxWindow while the events continue.
// Aggregation also continues while the stream does not acknowledge writes.
//
// Each new record is charged to a Quota per user or network, and to a Budget for all users or
// all
// unauthenticated clients, so a flood cannot evict older records. Events over quota, over
// budget
// or beyond the table's capacity are counted in records of the kind overflow: the counts in
// AUDIT
// always add up to the number of events.
//
// internal/store/engine provides the connection and the streams, and package loglimit sanitizes
// text. app forwards the events of gateway, authcallout and admin.
package audit
