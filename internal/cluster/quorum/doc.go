// Package quorum calculates majorities, and watches whether the cluster accepts writes: whether
// a stream has a leader in contact with a majority of its replicas. Package app uses the
// result.
//
//	writable ──▶ silent for Options.LossTimeout ──▶ lost ──▶ writable
//
// During an election, JetStream stores nothing and sends no replies for several seconds
// (nats-server 2.15.2). Publishers get a retryable error at once; administrative changes wait,
// unless too few nodes are reachable. Readiness fails only if the loss lasts longer than any
// election.
package quorum
