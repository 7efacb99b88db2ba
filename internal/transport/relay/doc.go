// Package relay forwards clients' requests to the edge over the gateway's NATS connection and
// returns the replies. It uses its own reply subjects, so a client's reply subject never leaves
// its connection. A reply is a single message, or a flow-controlled series of parts and a final
// message.
//
//	Forward ── edge.<c>.<verb>.<user>.<node> ─▶ edge
//	Receiver ◀── OnPart, …, OnLast ─────────────┘    or OnTimeout
//
// The caller, package clientconn, must authorize the request first.
package relay
