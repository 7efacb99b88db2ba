package limitsync

import "time"

// SetNodeTimeout overrides the node timeout, to tolerate a busy test machine. Call it before
// Start.
func (t *Syncer) SetNodeTimeout(nodeTimeout time.Duration) { t.nodeTimeout = nodeTimeout }
