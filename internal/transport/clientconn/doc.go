// Package clientconn holds the transport-independent state of a client connection: its
// lifecycle, subscriptions, limits, presence, checkpoints and requests.
//
//	gateway ── Hub.Serve ──▶ Browser ── Dialect ──▶ natsws, sse, phoenix
//	                           │
//	   LogIn ──▶ access        │  the grant: TakeGrant, and lost access (lose.go)
//	   Admit, Listen, Keep ──▶ fanout, one subscription (subscribe.go)
//	   Forward ──▶ relay       │  one request
//	                           ▼
//	                       sendqueue ◀── the transport's receivers
//
// A Browser is one connection, and the Hub is what all connections of a node share. A
// Dialect is a transport. Dialect.Run handles input sequentially on the connection's
// goroutine; messages are written by the goroutine that delivers them.
package clientconn
