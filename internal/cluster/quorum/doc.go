// Package quorum calculates majorities, and watches whether the cluster accepts writes: whether a
// stream has a leader in contact with a majority of its replicas. app uses the result.
//
//	writable ──▶ silent for Options.After ──▶ lost ──▶ writable
//
// During an election, JetStream stores nothing and sends no replies for several seconds
// (nats-server 2.15.2). Publishers get a retryable error at once; administrative changes wait,
// unless too few nodes are reachable. Readiness fails only if the loss outlasts any election.
package quorum
