// Package inproc receives and publishes messages on an in-process NATS connection without
// allocating. The intake and the fan-out use it for statuses.
//
// A Tap sits between nats.go and the server's pipe:
//
//	server ─▶ pipe ─▶ Tap ─┬─▶ Handler   messages of Subscribe, still in the read buffer
//	                       └─▶ nats.go   everything else, unchanged and in order
//	server ◀─ pipe ◀───────┬── Writer    many messages in one write
//	                       └── nats.go
//
// nats.go still logs in, pings, reconnects and owns the subscriptions, so Unsubscribe, Drain
// and Flush work as usual. When Flush returns, every message that the server sent before the
// PONG has been handled.
//
// On a connection without a Tap, Subscribe and Writer go through nats.go.
package inproc
