// Package metrics exposes the process's Prometheus metrics from a private registry. Components
// push events through methods such as Metrics.Delivered and Metrics.Refused. Counters that
// components and the NATS server already keep are read from Sources at each scrape.
//
// Names and label values are stable; docs/reference/metrics.md lists them. No label contains a
// user, a conversation or an address, because their cardinality is unbounded.
//
// gateway, internal/delivery/fanout and authcallout push; app wires the sources and serves
// Handler.
package metrics
