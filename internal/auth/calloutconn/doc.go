// Package calloutconn authorizes a client's login through nats-server. It opens an in-process
// callout connection with the client's address and CONNECT, which makes the server send an auth
// callout request (NATS ADR-26).
//
//	Decide ── dial ──▶ INFO: client id ──▶ session.Registry: requested access
//	       ── CONNECT, PING ──▶ nats-server ── request ──▶ callout
//	       ◀── PONG or -ERR ───────────────────────────────┘ decision in the registry
//
// The server reports only "Authorization Violation", so the callout stores the signed user JWT
// or the reason for the denial in the registry before it replies.
package calloutconn
