package runs

import (
	"context"

	"github.com/statuswire/statuswire/status"
)

// Role says who sends a request.
type Role string

// The roles.
const (
	RoleService  Role = "service"
	RoleUser     Role = "user"
	RoleOperator Role = "operator" // may only read
	roleAdmin    Role = "admin"    // deletes a conversation's runs
)

// Sender is the authenticated sender of a request. It travels with the request to the owner. A
// node of db59649 sends only Role and User.
type Sender struct {
	Role Role          `json:"role"`
	User status.UserID `json:"user,omitempty"`
}

// call is a request with its sender.
type call struct {
	Conversation status.ConversationID `json:"conversation"`
	Sender
	Request status.RunRequest `json:"request"`
}

// permit returns why a write may not be made now, if so. The server's own writes have none.
type permit func() *status.Error

func (p permit) check() *status.Error {
	if p == nil {
		return nil
	}
	return p()
}

// permitFor checks the sender's current access. A forwarded request carries no deadline, because
// the clocks of nodes may differ: this check is what stops one that was delayed on its way.
func (o *owner) permitFor(ctx context.Context, c call) permit {
	return func() *status.Error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		defer context.AfterFunc(o.ctx, cancel)()
		if ctx.Err() != nil {
			return errUnavailable
		}
		return o.deps.Authorize(ctx, c.Conversation, c.Sender)
	}
}
