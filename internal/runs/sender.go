package runs

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// The roles of a Sender.
const (
	RoleService  = state.RoleService
	RoleUser     = state.RoleUser
	RoleOperator = state.RoleOperator // may only read, except through Service.End and Service.DeleteRun

	roleFeed  state.Role = "feed"  // reads summaries
	roleAdmin state.Role = "admin" // deletes a conversation's runs
)

// Sender is the authenticated sender of a request. It is forwarded to the owner with the
// request.
type Sender struct {
	Role state.Role    `json:"role"`
	User status.UserID `json:"user,omitempty"`
	// Token identifies a user, and Key a service that uses HTTP. A NATS request does not name
	// its sender, so PossibleKeys lists all named keys that could have sent it.
	Token        *credential.Token `json:"token,omitempty"`
	Key          *credential.Key   `json:"key,omitempty"`
	PossibleKeys []credential.Key  `json:"possible_keys,omitempty"`
	// Claim has the conversations of a user's token, if the directory has the kind token. It is nil
	// if a key acts for the user.
	Claim *credential.Conversations `json:"claim,omitempty"`
	// Reader is the name of the key that gets a service's reply. It is empty if that is not known.
	Reader string `json:"reader,omitempty"`
	// Categories limits what the user of a read-only link may read. Empty means all.
	Categories []status.Category `json:"categories,omitempty"`
	// OnlyRun limits the user of a read-only link to this run and its steps. Empty means all.
	OnlyRun string `json:"only_run,omitempty"`
	// Began is when a service's work began, if its request has status.HeaderAge.
	Began time.Time `json:"began,omitzero"`
	// ActsForUsers allows a service with a Key to cancel and answer for a user. Such a request
	// continues with RoleUser, and keeps its Key.
	ActsForUsers bool `json:"-"`
}

// call is a request with its sender.
type call struct {
	Conversation status.ConversationID `json:"conversation"`
	Sender
	Request status.RunRequest `json:"request"`
	// Inspection extends an operator's list.
	Inspection runop.Inspection `json:"inspection,omitzero"`
	// StartsOnly says that a list of steps needs only their ids and starts.
	StartsOnly bool `json:"starts_only,omitempty"`
	// TextDigest identifies the whole text of a question that Request holds only the beginning of.
	TextDigest string `json:"text_digest,omitempty"`
	// TakesCount is set on a forwarded end, except by a node of release 0.9, which rejects sent_bytes.
	TakesCount bool `json:"takes_count,omitempty"`
	// Losses are deltas of the request's run that the calling node has rejected.
	Losses []loss `json:"losses,omitempty"`
	// Conversations replaces Conversation for roleFeed.
	Conversations []status.ConversationID `json:"conversations,omitempty"`
	// ListAfter makes roleFeed list the conversations with a greater id, instead of summaries.
	ListAfter *status.ConversationID `json:"list_after,omitempty"`
}

// request returns the call as the rules take it.
func (c call) request() state.Request {
	req := state.Request{RunRequest: c.Request, Conversation: c.Conversation, Role: c.Role, TextDigest: c.TextDigest}
	req.User = c.User
	if c.Role == RoleUser && c.Key != nil {
		req.Key = c.Key.Name
	}
	return req
}

// has reports whether the call is a request with the given effect.
func (c call) has(effect runop.Effect) bool {
	op, ok := runop.Find(c.Request.Op)
	return ok && op.Effect == effect
}

// permit returns an error if a write is not allowed now. It is nil for the server's own writes.
type permit func() *status.Error

func (p permit) check() *status.Error {
	if p == nil {
		return nil
	}
	return p()
}

// permitFor returns a check of the sender's current access. A forwarded request carries no
// deadline, because node clocks may differ, so this check is what stops a delayed one.
func (t *term) permitFor(ctx context.Context, c call) permit {
	return func() *status.Error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		defer context.AfterFunc(t.ctx, cancel)()
		if ctx.Err() != nil {
			return errUnavailable
		}
		return t.deps.Authorize(ctx, c.Conversation, c.Sender)
	}
}
