package edge

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// ParseHistoryRequest reads a payload as the service does.
func ParseHistoryRequest(body []byte) (q history.Query, limit int, err error) {
	r, err := parseHistoryRequest(body, DefaultOptions().History.MaxStatuses)
	return r.query("c1"), r.limit, err
}

// RestAfter is how long a place of the user rests after an answer.
func (s *Service) CooldownAfter(u status.UserID, elapsed time.Duration, bytes int) time.Duration {
	return s.cooldownAfter(u, elapsed, bytes)
}

// Replays are the turns of histories.
type ReplayScheduler struct{ replays *replayScheduler }

// NewReplays lets each user have so many bytes a second.
func NewReplayScheduler(perSecond int) ReplayScheduler {
	return ReplayScheduler{newReplayScheduler(DefaultOptions().History, limit.NewAllowance[status.UserID](limit.ByteRate{Peak: perSecond, Steady: perSecond}))}
}

// Enter is true for one that is not too many.
func (r ReplayScheduler) Admit(u status.UserID) bool { return r.replays.admit(u) == nil }

// Leave counts out.
func (r ReplayScheduler) Finish(u status.UserID) { r.replays.finish(u) }

// Turn does one batch in its turn.
func (r ReplayScheduler) RunBatch(ctx context.Context, u status.UserID, batch func() (bytes int, more bool, err error)) error {
	return r.replays.runBatch(ctx, u, batch)
}
