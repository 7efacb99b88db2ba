// Package history reads stored statuses from the stream STATUS: the snapshot for a join, the
// messages that a subscriber missed, the last sequence of each subject, and replays from a stream
// position, including what retention has removed.
//
// A position is judged by the stream's list of starts (epoch.go).
//
// It uses direct get (ADR-31) instead of consumers, so a read leaves no state on the server. Its
// callers, the edge and the fan-out, are responsible for authorization.
//
//	snapshot, sequences, a batch
//	        │  one request: multi_last, or next_by_subj with a batch
//	        ▼
//	$JS.API.DIRECT.GET.STATUS ── message ── message ── 204 EOB ──▶ one inbox
//
//	replay: what is new? (multi_last) ──▶ batch ──▶ what is gone? (STREAM.INFO) ──┐
//	                                        ▲                                      │
//	                                        └─────────────── until the end ◀───────┘
//
// A batch get blocks writers to the stream while it runs (nats-server 2.15.2), so a request is
// limited to MaxBatch messages and maxBatchBytes bytes. Longer results are paged.
//
// A query for the last statuses searches backward, first in the fan-out's replay cache, and then in
// the stream. It returns what it has read, and adds that to the cache (last.go).
//
// A conversation whose statuses are far apart is read subject by subject (sparse.go). Replays
// that continue from a position share their small requests (coalesce.go).
//
// When many replays need the same range, it is read once without a filter into shared segments
// (segments.go), and each replay picks its messages from those.
//
//	replay ──┐
//	replay ──┼── worth it? ── yes ──▶ segment ── 200 sequences, once ──▶ stream
//	replay ──┘        └────── no ───▶ a batch with a filter ───────────▶ stream
//
// A segment is read before the check for removed messages, and is used for at most segmentLife.
package history
