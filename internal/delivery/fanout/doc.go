// Package fanout subscribes to each subject once and delivers its messages to every receiver on
// this node. The transports call it; it reads the stream through a StreamReader.
//
//	nats-server ──▶ shard ──▶ upstream ──▶ topic.Topic ──▶ receivers
//	                                           │ sequence gap: recover it, then continue
//	                                           ▼
//	                                      StreamReader (direct get on the STATUS stream)
//
// An upstream is one NATS subscription: a literal or wildcard subject and an optional queue
// group. Each upstream belongs to one shard goroutine, which preserves its order. The first
// receiver opens it: it subscribes, then reads the stream's position (open.go) or, after a
// restart, the missed statuses too (restore.go). It outlives its last receiver for a while, for
// clients that reconnect (idle.go). Upstreams of one queue group share their messages
// (group.go), and capacity.go keeps the number of upstreams within the server's limit.
//
// A lost status with no successor leaves no visible gap, so topics are compared with the stream
// periodically if their conversation has changed (sweep.go), and immediately when a loss is likely
// (check.go). Subscriptions end when the stream is re-created (epoch.go) or the server rejects
// them (rejection_watch.go). The replay cache is not authoritative: state.go, deletions.go and
// purge.go invalidate it.
package fanout
