package freshness

import "time"

const probeInterval = time.Second

// MayLackDeletions implements history.Cluster. A deletion is confirmed without a node that has no
// lease, unless the whole cluster is down.
func (l *Lease) MayLackDeletions() bool {
	return !l.deps.Peers.Alone() && !l.isValid() && !l.isClusterDown.Load()
}

// HasLeader implements history.Cluster.
func (l *Lease) HasLeader() bool { return l.deps.Peers.IsAnotherServing() }

func (l *Lease) probe() {
	_, mayHaveNewer := l.Contact()
	l.isClusterDown.Store(!mayHaveNewer && !l.deps.MayOthersCommit(l.tasks.Context()))
}

func (l *Lease) isValid() bool { return time.Now().Before(l.expires()) }
