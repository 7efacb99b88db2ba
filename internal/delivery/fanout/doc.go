// Package fanout hands every message to all who want it, and subscribes to it once.
//
//	nats-server ──▶ upstream.Feed ──▶ topic.Topic ──▶ receivers
//	                                     │  hole: fetch what is missing, then go on
//	                                     ▼
//	                                  Repair (direct get on the STATUS stream)
//
// A feed (internal/delivery/fanout/upstream) is one upstream subscription: a subject, literal or
// wildcard, and a queue group if there is one. Its topic (internal/delivery/fanout/topic) hands on
// what comes, in order and without a gap, by the recovery rule
// (internal/delivery/recovery).
//
// This package is what those above ask, and what watches over the feeds. A status that
// was stored and never came, with none behind it that would show the hole, is found by
// asking the stream: from time to time, and at once when it is likely (check.go). A
// stream that was made anew ends what is subscribed to (epoch.go), as does a
// subscription that the server has refused (refused.go), and what is deleted on purpose
// is forgotten (deletions.go).
package fanout
