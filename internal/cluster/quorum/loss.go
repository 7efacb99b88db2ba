package quorum

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// missingEvery is the pause behind each question for who is missing.
const missingEvery = 2 * time.Second

// loss is a time in which nothing is stored, and the error of who wants to store.
type loss struct {
	since  time.Time
	end    context.CancelFunc
	absent atomic.Pointer[absent] // nil: nobody has said yet
}

// absent are the servers that are not there.
type absent struct {
	words  string // "" for none
	enough bool   // are there all the same: they will agree on who leads
}

// Error says what is missing, as far as it is known.
func (l *loss) Error() string {
	switch a := l.absent.Load(); {
	case a == nil:
		return "the cluster is electing a leader or has no quorum"
	case a.words == "":
		return "the cluster is electing a leader"
	case a.enough:
		return "the cluster is electing a leader; unreachable: " + a.words
	default:
		return "the cluster has no quorum; unreachable: " + a.words
	}
}

// isElection is true until it is known that too few are there.
func (l *loss) isElection() bool {
	a := l.absent.Load()
	return a == nil || a.enough
}

// ask keeps up with who is missing until the loss ends.
func (l *loss) ask(ctx context.Context, opts Options) {
	for {
		var a absent
		a.words, a.enough = opts.Missing(ctx)
		if ctx.Err() != nil {
			return
		}
		if before := l.absent.Swap(&a); a.words != "" && (before == nil || before.words != a.words) {
			opts.Logger.Warn("cluster nodes are unreachable", "servers", a.words)
		}
		if !pause.For(ctx.Done(), missingEvery) {
			return
		}
	}
}
