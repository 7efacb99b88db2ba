package durable

import "context"

// Commit returns when the messages that the stream acknowledged before the call would survive a power
// cut. Concurrent calls share one sync. It does nothing if the operator has chosen speed.
func (s *Streams) Commit(ctx context.Context, stream string) error {
	if !s.node.SyncsBeforeReply() {
		return nil
	}
	return s.Sync(ctx, stream)
}

// CommitsStatuses reports whether statuses and deltas wait for Commit. In a cluster, a majority suffices.
func (s *Streams) CommitsStatuses() bool { return s.node.SyncsBeforeReply() && !s.node.Clustered() }
