// Package peers provides broadcast and request-reply between cluster nodes, over core NATS in
// account STATE, which clients cannot access. Callers define their own message kinds.
//
//	Tell    ──peers.tell.<kind>.<node>──▶ every other node's Subscribe
//	Request ──peers.ask.<kind>.<node>───▶ every other node's Handle ──_INBOX_peers.<id>.<node>──▶ requester
//
// A standalone server has a Peers without a connection, which sends nothing and gets no
// replies.
//
// # Membership
//
// Each node sends hello once a second and whenever it discovers a node, and bye when it stops.
// A node that disappears without bye is listed as silent for an hour, so that operators see its
// name. Requests do not wait for it. Data nodes also report which nodes they are in contact
// with, so a running node stays listed as silent however long it has been unreachable from this
// one.
//
//	          hello             bye, Forget, or a silent hour
//	unknown ─────────▶ alive ◀─────────────────────────────────▶ forgotten
//	                    │ ▲     3 s of silence
//	                    ▼ │     hello, or any other message
//	                   silent
//
// internal/delivery/presence has its own messages between nodes: it must control their order,
// and drop a silent node's members long before operators should stop seeing that node.
//
// # Mixed versions
//
// Two versions run side by side during a rolling upgrade. Messages are therefore JSON, unknown
// fields and broadcasts of an unknown kind are ignored, and a request of an unknown kind gets a
// reply without a result.
package peers
