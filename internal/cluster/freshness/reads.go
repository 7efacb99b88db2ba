package freshness

import "time"

// MayLackDeletions implements history.Cluster. A deletion is confirmed without a node that has no
// lease. That node cannot tell stopped peers from a firewall that rejects its connections.
func (l *Lease) MayLackDeletions() bool { return !l.deps.Peers.Alone() && !l.isValid() }

// HasLeader implements history.Cluster.
func (l *Lease) HasLeader() bool { return l.deps.Peers.IsAnotherServing() }

func (l *Lease) isValid() bool { return time.Now().Before(l.expires()) }
