package authcallout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/session"
)

// job is a queued request with its arrival time.
type job struct {
	msg     *nats.Msg      // request from nats-server, or nil
	direct  *directRequest // in-process request from the gateway, or nil
	arrived time.Time
}

// receive runs on the subscription's goroutine and must not block.
func (s *Service) receive(m *nats.Msg) {
	if m.Reply == "" {
		return
	}
	s.enqueue(job{msg: m, arrived: time.Now()})
}

// enqueue never blocks. If the queue is full, it denies the request.
func (s *Service) enqueue(j job) {
	select {
	case s.queue <- j:
	default:
		s.reject(j, errQueueFull)
	}
}

// reject denies a request without verifying it, so that the connection fails immediately
// instead of after the server's timeout. Requests from other servers get no response.
func (s *Service) reject(j job, reason error) {
	if j.direct != nil {
		s.rejectDirect(j, reason)
		return
	}
	token, _, err := s.decrypt(j.msg)
	var c unverifiedRequest
	if err == nil {
		c, err = s.peek(token)
	}
	if errors.Is(err, errOtherServer) {
		s.counters.addForeign()
		return
	}
	if err != nil {
		s.opts.Logger.Warn("authorization: unreadable request", "error", err)
		return
	}
	v := Verdict{Key: c.key()}
	s.deny(&v, reason)
	s.recordDecision(&v, j)
	s.sendEmptyDenial(j.msg)
	s.notifyDecision(v)
}

// work handles queued requests until Stop has been called and the queue is empty.
func (s *Service) work(ctx context.Context) {
	for {
		select {
		case j := <-s.queue:
			s.handle(ctx, j)
		case <-s.tasks.Closing():
			if len(s.queue) == 0 {
				return
			}
		}
	}
}

// handle processes one request. A panic fails only that request.
func (s *Service) handle(ctx context.Context, j job) {
	defer func() {
		if p := recover(); p != nil {
			s.opts.Logger.Error("authorization: a worker panicked", "panic", p, "stack", string(debug.Stack()))
			s.reject(j, errWorkerFailed)
		}
	}()
	ctx, cancel := context.WithDeadline(ctx, j.arrived.Add(s.opts.Timeout))
	defer cancel()
	if err := ctx.Err(); err != nil { // timed out in the queue
		s.reject(j, err)
		return
	}
	if j.direct != nil {
		s.handleDirect(ctx, j)
		return
	}
	token, sender, err := s.decrypt(j.msg)
	var c unverifiedRequest
	if err == nil {
		c, err = s.peek(token)
	}
	if err == nil && s.isKeyLogin(c.key(), c.Request.Connect.Nkey) {
		if _, keyErr := s.authenticateKey(ctx, c.keyLogin()); keyErr != nil {
			s.rejectKeyLogin(j, c, keyErr)
			return
		}
	}
	var req *jwt.AuthorizationRequestClaims
	if err == nil {
		req, err = s.verify(token, sender)
	}
	switch {
	case errors.Is(err, errOtherServer):
		s.counters.addForeign()
	case err != nil:
		s.opts.Logger.Warn("authorization: unreadable request", "error", err)
		s.reject(j, err)
	case s.isKeyLogin(registryKey(req), req.ConnectOptions.Nkey):
		s.handleKeyLogin(ctx, j, req)
	default:
		s.handleTokenLogin(ctx, j, req)
	}
}

// isKeyLogin reports whether the client presents an nkey and did not come through the gateway.
func (s *Service) isKeyLogin(key session.Key, nkey string) bool {
	if nkey == "" || s.deps.Named == nil {
		return false
	}
	_, registered := s.deps.Sessions.Ask(key)
	return !registered
}

// rejectKeyLogin denies a named key login cheaply, without verifying the request or signing the
// response.
func (s *Service) rejectKeyLogin(j job, c unverifiedRequest, reason error) {
	v := Verdict{Key: c.key(), Address: c.Request.Client.Host}
	s.deny(&v, reason)
	s.recordDecision(&v, j)
	s.sendEmptyDenial(j.msg)
	s.notifyDecision(v)
}

// handleKeyLogin decides and responds to a named key login.
func (s *Service) handleKeyLogin(ctx context.Context, j job, req *jwt.AuthorizationRequestClaims) {
	key, userJWT, err := s.decideKey(ctx, req)
	v := Verdict{Key: registryKey(req), Address: req.ClientInformation.Host, Named: key.Name}
	if err != nil {
		s.deny(&v, err)
		s.recordDecision(&v, j)
		s.sendEmptyDenial(j.msg)
		s.notifyDecision(v)
		return
	}
	s.recordDecision(&v, j)
	if err := s.sendResponse(j.msg, req, userJWT, ""); err != nil {
		s.opts.Logger.Error("authorization: no response sent", "error", err)
	}
	s.notifyDecision(v)
}

// handleTokenLogin decides a token login. It stores the decision for the gateway before it
// responds to nats-server.
func (s *Service) handleTokenLogin(ctx context.Context, j job, req *jwt.AuthorizationRequestClaims) {
	g, err := s.decide(ctx, req)
	v := Verdict{Key: registryKey(req), Address: req.ClientInformation.Host, User: g.user}
	var userJWT string
	if err == nil {
		_, userJWT, err = s.sign(req.UserNkey, g)
	}
	if err == nil && g.connectionType == jwt.ConnectionTypeInProcess && !s.deps.Sessions.Grant(v.Key, userJWT) {
		err = errAbandoned
	}
	var reason string
	if err != nil {
		s.deny(&v, err)
		userJWT = ""
		reason = v.Denial.Reason
	} else {
		v.Conversations = g.conversations
		v.Expires = g.expires
	}
	s.recordDecision(&v, j)
	if err := s.sendResponse(j.msg, req, userJWT, reason); err != nil {
		s.opts.Logger.Error("authorization: no response sent", "error", err)
	}
	s.notifyDecision(v)
}

// deny sets the denial in v from err and stores it for the gateway. Call it before responding.
func (s *Service) deny(v *Verdict, err error) {
	d, cause := denialOf(err)
	d.User = cmp.Or(v.User, d.User)
	v.Denial = &d
	v.Cause = cause
	if !d.Final {
		s.retryLogin(v.Key)
	}
	s.deps.Sessions.Deny(v.Key, v.Denial)
	s.opts.Logger.Debug("authorization denied", "client", v.Key.ClientID, "address", v.Address,
		"user", string(v.User), "cause", string(cause), "error", err)
}

// retryLogin tells a client of nats-server's own listeners to try again. nats-server would report the
// denial as "Authorization Violation", and NATS clients stop reconnecting after two of those.
func (s *Service) retryLogin(client session.Key) {
	_, isFromGateway := s.deps.Sessions.Ask(client)
	if isFromGateway || s.deps.Named == nil {
		return
	}
	s.deps.Named.Connections.RetryLogin(client.ServerID, client.ClientID)
}

// recordDecision updates the counters. It is called before the response is sent, so that Stats
// already includes the decision when the response arrives.
func (s *Service) recordDecision(v *Verdict, j job) {
	v.Duration = time.Since(j.arrived)
	s.counters.addDecision(*v)
}

// notifyDecision calls OnVerdict and recovers from a panic in it.
func (s *Service) notifyDecision(v Verdict) {
	defer func() {
		if p := recover(); p != nil {
			s.opts.Logger.Error("authorization: OnVerdict panicked", "panic", fmt.Sprint(p))
		}
	}()
	s.opts.OnVerdict(v)
}
