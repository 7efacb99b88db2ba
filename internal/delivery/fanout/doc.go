// Package fanout subscribes to each subject once and delivers its messages to every
// receiver on this node. The transports call it; it reads the stream through Repair.
//
//	nats-server ──▶ shard ──▶ feed ──▶ topic.Topic ──▶ receivers
//	                                      │  sequence gap: recover it, then continue
//	                                      ▼
//	                                   Repair (direct get on the STATUS stream)
//
// A feed is one upstream subscription: a literal or wildcard subject and an optional queue
// group. Each feed belongs to one shard goroutine, which preserves its order. The first
// receiver opens it: it subscribes, then reads the stream's position (open.go) or, after a
// restart, the missed statuses too (restore.go). It outlives its last receiver for a while,
// for clients that reconnect (kept.go). Feeds of one queue group share their messages
// (group.go), and capacity.go keeps the number of feeds within the server's limit.
//
// A lost status with no successor leaves no visible gap, so feeds are compared with the
// stream periodically, and at once when a loss is likely (check.go). Subscriptions end when
// the stream is re-created (epoch.go) or the server rejects them (refused.go). The replay
// cache is not authoritative: state.go, deletions.go and purge.go invalidate it.
package fanout
