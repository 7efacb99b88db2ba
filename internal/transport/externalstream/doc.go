// Package externalstream stores the statuses, and executes the run requests, that services have published
// into a stream of another NATS system (ADR 0050). Package externalnats gives it the connection, on the
// node that holds the lease.
//
//	their stream ─▶ consumer ─▶ round ─▶ 1. statuses ─▶ intake ─▶ STATUS
//	      ▲         in order             2. run requests
//	      └───────────────────────────── 3. acknowledgement
//
// A round that was not acknowledged is delivered again. Its statuses are then recognized by a header in
// STATUS. Its requests are repeated, which is harmless because each is the last message of its conversation.
package externalstream
