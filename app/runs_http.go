package app

import (
	"context"
	"net/http"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/transport/runsapi"
	"github.com/statuswire/statuswire/status"
)

// newRunsAPI returns the HTTP routes of runs. users is the gateway's API.
func (a *App) newRunsAPI(users http.Handler) *runsapi.API {
	return runsapi.New(runsapi.Deps{
		Auth: a.bearer, Permits: a.publishPermissions(), Users: users, Rejections: &a.rejections,
		Do: func(ctx context.Context, c status.ConversationID, body []byte, arrivedAt, began time.Time) ([]byte, *status.Error) {
			if refusal := a.intake.AdmitRunRequest(ctx, c, body, arrivedAt, began); refusal != nil {
				return nil, refusal
			}
			key := credential.From[credential.Key](ctx)
			sender := runs.Sender{Role: runs.RoleService, Key: key, Reader: key.Name, Began: began, ActsForUsers: a.runAccess.ActsForUsers(key)}
			return a.runs.Do(ctx, c, sender, body)
		},
	})
}
