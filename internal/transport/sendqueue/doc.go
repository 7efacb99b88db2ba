// Package sendqueue lets many goroutines write to one client connection without blocking on the
// network or on a slow reader.
//
//	Put, Deliver ──▶ non-blocking write to the socket           the usual case
//	                  └─▶ bounded queue ──▶ writer goroutine    if the socket is full
//	                       └─▶ Owner.OnOverflow                 if the queue is full
//
// Bulk senders call WaitForCapacity first (pace.go). Messages are opaque bytes.
// Each is counted for its subscription (Tally), and may be dropped if it has low
// priority. A slow client stays connected as long as it makes progress (probe.go).
package sendqueue
