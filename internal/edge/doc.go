// Package edge serves join, presence and history requests for a conversation, as the
// NATS micro service "edge" (ADR-32):
//
//	edge.<c>.<verb>                 from operators, for any conversation
//	edge.<c>.<verb>.<user>.<node>   from a gateway, on behalf of a user
//
// Only gateways may publish the second form, so the user in it can be trusted. The edge
// still checks the user's membership in the directory. A client is served by the node it
// is connected to, an operator by any node.
//
// A reply is one JSON document. An error has the headers Nats-Service-Error and
// Nats-Service-Error-Code and a status.Error as its payload. A conversation that the user
// may not access gets exactly the same error as one that does not exist.
//
// A history reply is a series of messages, sent by separate goroutines. The gateway
// applies flow control:
//
//	edge ── status ── status ── status, reply: edge.<c>.flow.<token>.<node> ──▶ gateway
//	edge ◀───────────────────────────── edge.<c>.flow.<token>.<node> ────────── gateway, once the client can take more
//	edge ── status ── … ── last message, empty: 204 EOB ──────────────────────▶ gateway
//
// If the client has left, the gateway sends "gone" instead, which ends the reply.
package edge
