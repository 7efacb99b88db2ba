// Package presence tracks, across all nodes, which users have a subscription in each
// conversation, and announces changes.
//
// The gateway calls Join and Leave for each connection. A node's debounced connections form its
// replica. Nodes exchange replicas over core NATS, and List returns their sum:
//
//	Join, Leave ─▶ localConns ─▶ own replica ──presence.node.diff, .snapshot, .bye──▶ other nodes
//	                                  │                                                   │
//	List, edge ◀── view: the sum of the replicas ◀── their replicas ◀─────────────────────┘
//	                 │
//	                 └── announcer ──presence.<c>──▶ clients, services
//
// # Debouncing
//
// A join takes effect immediately. A closed connection counts for five more seconds, or until
// the same user joins the conversation again, so a page reload causes no visible change.
//
// # Nodes
//
// Each node numbers its changes. A diff has the new values of the changed entries; a snapshot
// has all entries in a range of buckets as of one number. The highest number wins per entry, so
// replicas converge despite lost, duplicated or reordered messages (replica.apply).
//
// Every five seconds a node sends a heartbeat: an empty snapshot with the checksum of its entries
// (checksum.go). It sends the entries only when a node appears or reports a mismatch.
//
//	        any message                bye
//	unknown ───────────▶ known ─────────────────────▶ ended ──grace──▶ its members leave
//	   ▲                   │   newer incarnation: the old members leave immediately
//	   └───────────────────┘   three heartbeats missed: its members leave
//
// # Announcements
//
// Rendezvous hashing of the conversation id picks one ready node as the announcer, so each
// subscriber receives a single sequence of absolute values. A node is ready one second after it
// starts, by which time it has discovered the others. The announcer sends the full list (Reset)
// in its first announcement, after a partition heals, and shortly after the last change. It
// repeats that confirmation periodically, for subscribers that missed an update.
package presence
