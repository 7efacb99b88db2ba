// Package clientconn holds the transport-independent state of a client connection: its
// lifecycle, subscriptions, limits, presence, checkpoints and requests.
//
//	gateway ── Hub.Serve ──▶ Session ── Transport ──▶ natsws, sse, phoenix
//	                            ├─ LogIn ──▶ access: the grant (grant.go)
//	                            ├─ Subscribe ──▶ fanout: statuses (subscribe.go)
//	                            ├─ Forward ──▶ relay: requests
//	                            ▼
//	                        sendqueue ◀── the transport's receivers
//
// A Session is one connection, and the Hub holds what all sessions of a node
// share. Transport.Run handles input sequentially on the session's goroutine.
// Messages are written by the goroutine that delivers them.
//
// # Lock order
//
// This order covers the packages of the delivery path. A goroutine that holds a lock may take
// only those further down, and never two of the same line.
//
//  1. Credential.regrantLock
//  2. Topic.order
//  3. catchUp.mu or gateBuffer.mu, then filterStage.mu, then filteredCopy.mu, then textStage.mu
//  4. Access.mu, Hub.mu, Session.mu
//  5. Credential.mu, Topic.mu, the lock of the fan-out's upstream set, Relay.mu, reviews.mu,
//     Registry.mu, the checkpoints' Store.mu
//  6. Outbox.mu, lifecycle.Group.mu, checks.mu, Counter.mu of httpconn
//  7. Scheduler.mu, changeLog.mu
//
// Nothing waits for the network under 3 to 7. A session reads its credential's grant with
// Session.mu held, so an older grant never replaces a newer one.
package clientconn
