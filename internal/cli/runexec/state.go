package runexec

import (
	"context"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// state is the part of the reporter's progress that nested commands wait for.
type state struct {
	attempt     status.Attempt // 0 until the run has started
	err         error          // why the run is not reported
	sent        int64          // offset up to which the output is stored or omitted
	cut         bool
	outputEnded bool
	deleted     bool
	refused     bool // a cancel came before the point of no return
}

func (r *reporter) setState(change func(*state)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.state)
	close(r.changed)
	r.changed = make(chan struct{})
}

func (r *reporter) currentState() state {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state
}

// sync returns the attempt once the output so far is stored. Output that is being cut is
// rate-limited, and only a question overrides that.
func (r *reporter) sync(ctx context.Context, forQuestion bool) (status.Attempt, error) {
	target := r.output.end()
	for {
		r.mu.Lock()
		s := r.state
		changed := r.changed
		r.mu.Unlock()
		rateLimited := s.cut && !forQuestion
		synced := s.attempt != 0 && (s.sent >= target || s.outputEnded || rateLimited)
		if s.err != nil || synced {
			return s.attempt, s.err
		}
		pause.Wake(r.sendNow)
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
	}
}
