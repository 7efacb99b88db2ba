package limitsync

import "time"

// Wait has the connections of a node count for longer after it was heard last: a machine
// that runs tests may be busy. Call it before Start.
func (t *Syncer) SetNodeTimeout(nodeTimeout time.Duration) { t.nodeTimeout = nodeTimeout }
