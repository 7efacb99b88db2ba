// Package checkpoint records the position up to which each resumable connection has received
// its statuses, so that the client's next connection continues from there.
//
//	clientconn ──▶ Holder, one per connection ──▶ Store ◀── Keeper ◀──▶ stream MARKS
//
// A connection's Key is its user and a name chosen by the client. While the connection is open,
// its Holder owns the checkpoints. After it closes, the next connection with the same key takes
// them over, or they expire after a day.
//
//	           Open               Close                 a day has passed
//	(nothing) ─────▶ held by one ───────▶ disconnected ────────────────────▶ (deleted)
//	                 or several  ◀───────     │
//	                               Open       └─ evicted to free memory ───▶ (deleted)
//
// When positions conflict, the lower one wins: a client can detect a duplicate by its sequence,
// but cannot detect a missing status. The exception is a client that has since begun again with the
// marked history (history_start.go).
//
// The stream is a log of records, which the Keepers compact (compact.go).
//
// Phoenix sockets have no name. They are kept in a second table of the Store (socket.go), which
// the same Keeper persists and shares.
package checkpoint
