package history

import (
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// A leader that steps down is replaced within these attempts.
const (
	leaderAttempts = 20
	leaderWait     = 50 * time.Millisecond
)

// Cluster tells a Reader when not to rely on a replica's state. Its methods must not block.
type Cluster interface {
	// MayLackDeletions reports whether the replicas in reach may still have a deleted conversation.
	MayLackDeletions() bool
	// HasLeader reports whether another node can store statuses. A follower that reports the state
	// itself is then behind, and would hide what retention has removed from the other replicas.
	HasLeader() bool
}

type standalone struct{}

func (standalone) MayLackDeletions() bool { return false }
func (standalone) HasLeader() bool        { return false }

// checkCurrent fails if what has just been read may belong to a deleted conversation.
func (r *Reader) checkCurrent() error {
	if r.cluster.MayLackDeletions() {
		return fmt.Errorf("read history: %w", ErrUnavailable)
	}
	return nil
}

// streamState returns the stream's state, with message counts for the matching subjects unless
// subjects is "". It fails rather than return one that may be outdated.
func (r *Reader) streamState(ctx context.Context, subjects string) (streamState, error) {
	for range leaderAttempts {
		state, err := r.requestState(ctx, subjects)
		if err != nil {
			return streamState{}, err
		}
		if r.cluster.MayLackDeletions() {
			break
		}
		if !state.leaderless || !r.cluster.HasLeader() {
			r.epoch.set(state.starts)
			r.segments.observeState(state)
			r.onSequence(state.last)
			return state, nil
		}
		pause.For(ctx.Done(), leaderWait)
	}
	return streamState{}, fmt.Errorf("read the stream's state: %w", ErrUnavailable)
}
