package app

import (
	"context"

	"github.com/statuswire/statuswire/internal/store/runs"
	"github.com/statuswire/statuswire/status"
)

// authorizeRun implements runs.Deps.Authorize.
func (a *App) authorizeRun(ctx context.Context, c status.ConversationID, sender runs.Sender) *status.Error {
	if sender.Role != runs.RoleUser {
		return nil
	}
	switch admitted, err := a.directory.Admits(ctx, c, sender.User); {
	case err != nil:
		return status.ErrUnavailable.Withf("access cannot be checked at the moment: retry")
	case !admitted:
		return status.ErrNotTheirs.Withf("%s", status.NotTheirs(string(c)))
	}
	return nil
}
