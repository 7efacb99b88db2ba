package runs

import (
	"context"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/runop"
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
	// Token is the user's, and Key that of a service's HTTP request. A NATS request does not name
	// its sender, so it has all the named keys that could have sent it.
	Token        *credential.Token `json:"token,omitempty"`
	Key          *credential.Key   `json:"key,omitempty"`
	PossibleKeys []credential.Key  `json:"possible_keys,omitempty"`
	// Reader is the name of the key that gets a service's reply. It is empty if that is not known.
	Reader string `json:"reader,omitempty"`
}

// call is a request with its sender.
type call struct {
	Conversation status.ConversationID `json:"conversation"`
	Sender
	Request status.RunRequest `json:"request"`
}

// has reports whether the call is a request with the given effect.
func (c call) has(effect runop.Effect) bool {
	op, ok := runop.Find(c.Request.Op)
	return ok && op.Effect == effect
}

// remoteAgain forwards a request that has waited for an owner. A write is authorized here too,
// because an owner of db59649 does not do that.
func (s *Service) retryRemote(ctx context.Context, c call) ([]byte, *status.Error) {
	if c.has(runop.Writes) {
		if !s.deps.HasOwner() {
			return nil, errNotOwner
		}
		if statusErr := s.deps.Authorize(ctx, c.Conversation, c.Sender); statusErr != nil {
			return nil, statusErr
		}
	}
	return s.remote(ctx, c)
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
