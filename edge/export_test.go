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
func (s *Service) RestAfter(u status.UserID, took time.Duration, bytes int) time.Duration {
	return s.restAfter(u, took, bytes)
}

// Replays are the turns of histories.
type Replays struct{ replays *replays }

// NewReplays lets each user have so many bytes a second.
func NewReplays(perSecond int) Replays {
	return Replays{newReplays(DefaultOptions().History, limit.NewAllowance[status.UserID](limit.ByteRate{Peak: perSecond, Steady: perSecond}))}
}

// Enter is true for one that is not too many.
func (r Replays) Enter(u status.UserID) bool { return r.replays.enter(u) == nil }

// Leave counts out.
func (r Replays) Leave(u status.UserID) { r.replays.leave(u) }

// Turn does one batch in its turn.
func (r Replays) Turn(ctx context.Context, u status.UserID, batch func() (bytes int, more bool, err error)) error {
	return r.replays.turn(ctx, u, batch)
}
