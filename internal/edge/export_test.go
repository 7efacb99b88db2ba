package edge

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/store/history"
	"github.com/statuswire/statuswire/status"
)

// ParseHistoryRequest parses a payload as the service does.
func ParseHistoryRequest(body []byte) (q history.Query, limit int, err error) {
	r, err := parseHistoryRequest(body, DefaultOptions().History.MaxStatuses)
	return r.query("c1"), r.limit, err
}

// CooldownAfter exposes cooldownAfter to tests.
func (s *Service) CooldownAfter(u status.UserID, elapsed time.Duration, bytes int) time.Duration {
	return s.cooldownAfter(u, elapsed, bytes)
}

// ReplayScheduler exposes replayScheduler to tests.
type ReplayScheduler struct{ replays *replayScheduler }

// NewReplayScheduler returns a scheduler that allows each user perSecond bytes per second.
func NewReplayScheduler(perSecond int) ReplayScheduler {
	return ReplayScheduler{newReplayScheduler(DefaultOptions().History, limit.NewAllowance[status.UserID](limit.ByteRate{Peak: perSecond, Steady: perSecond}))}
}

// Admit reports whether the request is within the limits.
func (r ReplayScheduler) Admit(u status.UserID) bool { return r.replays.admit(u) == nil }

// Finish unregisters an admitted request.
func (r ReplayScheduler) Finish(u status.UserID) { r.replays.finish(u) }

// RunBatch waits for a batch slot and calls batch.
func (r ReplayScheduler) RunBatch(ctx context.Context, u status.UserID, batch func() (bytes int, more bool, err error)) error {
	return r.replays.runBatch(ctx, u, batch)
}
