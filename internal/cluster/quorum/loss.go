package quorum

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// missingEvery is the pause behind each question for who is missing.
const missingPollInterval = 2 * time.Second

// loss is a time in which nothing is stored, and the error of who wants to store.
type loss struct {
	since   time.Time
	cancel  context.CancelFunc
	missing atomic.Pointer[missingNodes] // nil: nobody has said yet
}

// absent are the servers that are not there.
type missingNodes struct {
	description string // "" for none
	hasQuorum   bool   // are there all the same: they will agree on who leads
}

// Error says what is missing, as far as it is known.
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

// isElection is true until it is known that too few are there.
func (l *loss) isElection() bool {
	a := l.missing.Load()
	return a == nil || a.hasQuorum
}

// ask keeps up with who is missing until the loss ends.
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
