// Package externalstream stores the statuses, and executes the run requests, that services have published
// into a stream of another NATS system (ADR 0050). Package externalnats gives it the connection, on the
// node that holds the lease.
//
//	their stream ─▶ consumer ─▶ round ─▶ 1. statuses ─▶ intake ─▶ STATUS
//	      ▲         in order             2. run requests
//	      │                              3. bookmark ─▶ RUNS
//	      └───────────────────────────── 4. acknowledgement
//
// A round without a bookmark is applied again. Its statuses are then recognized by a header in STATUS. Its
// requests are repeated, which is harmless because each is the last message of its conversation.
//
// Two kinds of message are fetched by their sequences instead: those that a restore has undone
// (resume.go), and those of a conversation for which the directory had failed (backlog.go).
package externalstream
