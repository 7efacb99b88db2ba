// Package tracing exports OpenTelemetry traces of statuses over OTLP. It reads the standard
// OTEL_* variables, and leaves OpenTelemetry's global provider to the embedding program.
//
// A sampled status has this chain of spans below the publisher's:
//
//	statuswire.validate ─▶ statuswire.store ─▶ statuswire.deliver (one on each node)
//
// The node that receives the status decides on sampling. The other spans follow span.Header.
// Only app imports this package; the intake uses it through package span.
package tracing
