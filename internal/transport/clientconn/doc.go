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
package clientconn
