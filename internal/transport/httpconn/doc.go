// Package httpconn limits HTTP connections, in total and per address, from accept to close:
//
//	         ┌──────────── idle ◀─┐
//	new ──▶ active ───────────────┘
//	 │       │  └─ hijacked by the gateway for a WebSocket or SSE stream, until Release
//	 └───────┴──────────────────▶ closed
//
// An idle connection may be closed at any time (RFC 9112, section 9.5), so one is
// evicted when a new connection needs its slot: first one of the same address,
// otherwise the one idle for longest. A few spare connections above a limit are
// accepted, answered and closed. Beyond that, a connection over the per-address
// limit is closed silently, and one over the total limit waits up to a second for
// a free slot.
//
// Connections and requests of an address are delayed when they exceed
// Options.RequestRates. Authenticated services are exempt from the per-address
// limits: see Counter.ExemptRequests.
//
// Before a connection is closed after a response, its input is drained briefly so
// that the response is not lost.
//
// Connections from a reverse proxy count only toward the total. The gateway counts
// them by the client address that the proxy forwards.
//
// A Mount applies the same limits inside the http.Server of another program.
package httpconn
