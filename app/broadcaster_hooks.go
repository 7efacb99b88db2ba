package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/auth/keyguard"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/runs/liveness"
	"github.com/statuswire/statuswire/status"
)

// broadcasterHooks is broadcaster.Options.Runs with its optional methods, which keep internal
// concerns out of the public options.
type broadcasterHooks struct {
	*runs.Service
	delays              *liveness.Tracker
	keys                *keyguard.Guard
	subjectsShowAccount bool
}

func (h broadcasterHooks) Delayed(c status.ConversationID, cat status.Category, payload []byte) (done func()) {
	return h.delays.Hold(c, cat, payload)
}

func (h broadcasterHooks) HoldFrom(c status.ConversationID, cat status.Category, limited bool, header []byte) func() *status.Error {
	return h.keys.HoldFrom(c, cat, keyguard.Origin{Known: h.subjectsShowAccount, Limited: limited, Header: header})
}

func (h broadcasterHooks) AwaitRevocation(ctx context.Context, refusal *status.Error) bool {
	return h.keys.AwaitRevocation(ctx, refusal)
}
