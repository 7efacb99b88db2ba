package authcallout

import (
	"context"
	"fmt"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/protocol/credential"
)

// directRequest is an in-process request from the gateway. It shares the queue and the workers
// with requests from nats-server.
type directRequest struct {
	ctx     context.Context
	login   session.Login
	request session.AccessRequest
	result  chan directResult // buffered, capacity 1
}

// directResult holds either the claims of the signed user JWT or the denial.
type directResult struct {
	claims *jwt.UserClaims
	denial *session.Denial
}

// Decide authorizes a login without going through nats-server. It makes the same decision and
// signs the same user JWT, and derives the grant from that JWT alone. A denial is returned as a
// *session.Denial; any other error is transient. Decide returns early when ctx is done.
func (s *Service) Decide(ctx context.Context, login session.Login, request session.AccessRequest) (*session.Grant, error) {
	if s.deps.ServerID() == "" {
		return nil, errNoServer // a grant would be unusable
	}
	q := &directRequest{ctx: ctx, login: login, request: request, result: make(chan directResult, 1)}
	s.enqueue(job{direct: q, arrived: time.Now()})
	select {
	case a := <-q.result:
		if ctx.Err() == nil { // otherwise the result only reports the cancellation
			return s.grantFromResult(a)
		}
	case <-ctx.Done():
	case <-s.done:
	}
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("no authorization decision: %w", err)
	}
	select {
	case a := <-q.result:
		return s.grantFromResult(a)
	default:
		return nil, errStopped
	}
}

func (s *Service) grantFromResult(a directResult) (*session.Grant, error) {
	if a.denial != nil {
		return nil, a.denial
	}
	return s.authority.GrantSigned(a.claims, time.Now())
}

// handleDirect decides an in-process request and delivers the result.
func (s *Service) handleDirect(ctx context.Context, j job) {
	q := j.direct
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(q.ctx, cancel)()
	g, err := s.decideDirect(ctx, q)
	v := Verdict{Address: q.address(), User: g.user}
	var signed *jwt.UserClaims
	if err == nil {
		signed, _, err = s.sign(s.subject, g)
	}
	if q.ctx.Err() != nil {
		err = errAbandoned
	}
	if err != nil {
		s.deny(&v, err)
	} else {
		v.Conversations = g.conversations
		v.Expires = g.expires
	}
	s.recordDecision(&v, j)
	q.result <- directResult{signed, v.Denial}
	s.notifyDecision(v)
}

func (s *Service) decideDirect(ctx context.Context, q *directRequest) (grant, error) {
	g := grant{connectionType: jwt.ConnectionTypeInProcess}
	id, verified := s.verifiedIdentity(q.login)
	if !verified {
		var err error
		if id, err = s.identify(identity.WithoutKeyFetchWait(ctx), q.login.Token); err != nil {
			return g, err
		}
	}
	g.user = id.User
	return s.completeGrant(credential.With(ctx, &id.Conversations), g, id.Expires, q.request)
}

// rejectDirect denies an in-process request without evaluating it.
func (s *Service) rejectDirect(j job, reason error) {
	v := Verdict{Address: j.direct.address()}
	s.deny(&v, reason)
	s.recordDecision(&v, j)
	j.direct.result <- directResult{denial: v.Denial}
	s.notifyDecision(v)
}

func (r *directRequest) address() string {
	if !r.login.Remote.IsValid() {
		return ""
	}
	return r.login.Remote.Addr().Unmap().String()
}
