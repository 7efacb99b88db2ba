package quorum

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// missingPollInterval is the delay between queries for unreachable nodes.
const missingPollInterval = 2 * time.Second

// loss is a period in which the cluster accepts no writes. It is also the error returned to
// writers.
type loss struct {
	since   time.Time
	cancel  context.CancelFunc
	missing atomic.Pointer[missingNodes] // nil until the first query returns
}

// missingNodes describes the unreachable nodes.
type missingNodes struct {
	description string // "" if there are none
	hasQuorum   bool   // enough nodes remain to elect a leader
}

// Error describes the loss, and names the unreachable nodes if they are known.
func (l *loss) Error() string {
	switch a := l.missing.Load(); {
	case a == nil:
		return "the cluster is electing a leader or has no quorum"
	case a.description == "":
		return "the cluster is electing a leader"
	case a.hasQuorum:
		return "the cluster is electing a leader; unreachable: " + a.description
	default:
		return "the cluster has no quorum; unreachable: " + a.description
	}
}

// isElection returns true unless too few nodes are known to be reachable.
func (l *loss) isElection() bool {
	a := l.missing.Load()
	return a == nil || a.hasQuorum
}

// pollMissing tracks the unreachable nodes until the loss ends.
func (l *loss) pollMissing(ctx context.Context, opts Options) {
	for {
		var a missingNodes
		a.description, a.hasQuorum = opts.Missing(ctx)
		if ctx.Err() != nil {
			return
		}
		if before := l.missing.Swap(&a); a.description != "" && (before == nil || before.description != a.description) {
			opts.Logger.Warn("cluster nodes are unreachable", "servers", a.description)
		}
		if !pause.For(ctx.Done(), missingPollInterval) {
			return
		}
	}
}
