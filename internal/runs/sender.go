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
	RoleOperator Role = "operator" // may only read, except through Service.End
	roleFeed     Role = "feed"     // reads summaries
	roleAdmin    Role = "admin"    // deletes a conversation's runs
)

// Sender is the authenticated sender of a request. It is forwarded to the owner with the
// request. A node of release db59649 sends only Role and User.
type Sender struct {
	Role Role          `json:"role"`
	User status.UserID `json:"user,omitempty"`
	// Token identifies a user, and Key a service that uses HTTP. A NATS request does not name
	// its sender, so PossibleKeys lists all named keys that could have sent it.
	Token        *credential.Token `json:"token,omitempty"`
	Key          *credential.Key   `json:"key,omitempty"`
	PossibleKeys []credential.Key  `json:"possible_keys,omitempty"`
	// Reader is the name of the key that gets a service's reply. It is empty if that is not known.
	Reader string `json:"reader,omitempty"`
	// ActsForUsers allows a service with a Key to cancel and answer for a user. Such a request
	// continues with RoleUser, and keeps its Key.
	ActsForUsers bool `json:"-"`
}

// call is a request with its sender.
type call struct {
	Conversation status.ConversationID `json:"conversation"`
	Sender
	Request status.RunRequest `json:"request"`
	// TextDigest identifies the whole text of a question that Request holds only the beginning of.
	TextDigest string `json:"text_digest,omitempty"`
	// Losses are deltas of the request's run that the calling node has rejected.
	Losses []loss `json:"losses,omitempty"`
	// Conversations replaces Conversation for roleFeed.
	Conversations []status.ConversationID `json:"conversations,omitempty"`
}

// doForUser executes a key's request as that of the user whom it names. Nobody has checked that
// user's access yet, and the owner checks it only if the request changes the run.
func (s *Service) doForUser(ctx context.Context, c status.ConversationID, key *credential.Key, request status.RunRequest) ([]byte, *status.Error) {
	sender := Sender{Role: RoleUser, User: request.User, Key: key}
	checkCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if statusErr := s.deps.Authorize(checkCtx, c, sender); statusErr != nil {
		return nil, statusErr
	}
	return s.do(ctx, call{Conversation: c, Sender: sender, Request: request})
}

// RequestForUser is like Request, for a cancel or an answer from a key that may act for users.
// It keeps body.
func (s *Service) RequestForUser(c status.ConversationID, key credential.Key, body []byte, reply func([]byte)) {
	s.spawn(reply, func() ([]byte, *status.Error) {
		request, statusErr := parseRequest(body, Sender{Role: RoleService, Key: &key, ActsForUsers: true})
		switch {
		case statusErr != nil:
			return nil, statusErr
		case request.User == "":
			return nil, status.ErrBadRequest.Withf("this subject takes only cancel and answer: send %s to %s", request.Op, status.Subject(c, status.RunRequests))
		}
		return s.doForUser(s.tasks.Context(), c, &key, request)
	})
}

// subject returns the subject on which the call is forwarded. An owner of release db59649 ignores
// unknown fields, so it must not get a call that depends on them.
func (c call) subject() string {
	r := c.Request
	if r.Attempt > 1 || r.Attempt == status.NextAttempt || r.Worker != "" || r.Exclusive != "" || r.Replace ||
		r.Run != status.SafeToken(r.Run) || r.User != "" || c.Conversation == "" || c.Role == RoleOperator && c.has(runop.Writes) {
		return extendedSubject
	}
	return requestSubject
}

// has reports whether the call is a request with the given effect.
func (c call) has(effect runop.Effect) bool {
	op, ok := runop.Find(c.Request.Op)
	return ok && op.Effect == effect
}

// retryRemote forwards a request that has waited for an owner. It also authorizes a write,
// because an owner of release db59649 does not.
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
