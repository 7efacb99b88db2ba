package edge

import (
	"context"
	"errors"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/platform/fairqueue"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/status"
)

// handler serves one verb. It returns the JSON reply, or an error that is passed to
// toStatusError.
type handler func(ctx context.Context, r request) ([]byte, error)

// job is a received request with everything needed to reply to it.
type job struct {
	subject, reply string
	request        request
	handle         handler
	stats          *endpointStats
	receivedAt     time.Time
	deliverLocal   func([]*nats.Msg) // if set, receives the reply in process instead of over NATS
}

// receive returns the micro handler of an endpoint. That handler runs in the endpoint's only
// goroutine, so it only queues the request. The reply is built later and must not use the
// micro.Request.
func (s *Service) receive(h handler) func(*endpointStats) micro.HandlerFunc {
	return func(stats *endpointStats) micro.HandlerFunc {
		return func(m micro.Request) {
			j := job{subject: m.Subject(), reply: m.Reply(), handle: h, stats: stats, receivedAt: time.Now()}
			if !hasAllowedReplySubject(j) {
				return
			}
			if err := s.enqueue(j, m.Data(), m.Headers()); err != nil {
				s.reject(j, toStatusError(err))
			}
		}
	}
}

// hasAllowedReplySubject reports whether the job's reply subject is acceptable. A request
// forwarded for a user must be answered to the gateway. Any other request must be answered to
// another account, as for operators, or to a client's inbox on nats-server's own WebSocket
// listener.
func hasAllowedReplySubject(j job) bool {
	if strings.Count(j.subject, ".") == 4 {
		return status.CanReply(j.reply, status.ReplyGateway)
	}
	return status.CanReply(j.reply, status.ReplyImport, status.ReplyUser)
}

func (s *Service) enqueue(j job, body []byte, header micro.Headers) error {
	var err error
	if j.request, err = parseRequest(j.subject); err != nil {
		return err
	}
	j.request.body = body
	j.request.token = credential.DecodeToken(header.Get(credential.HeaderToken))
	if err := s.identifyNative(&j, header); err != nil {
		return err
	}
	if !s.tasks.Enter() {
		return status.ErrUnavailable.Withf("the edge is stopping: try again")
	}
	switch s.queue.Enter(j.request.user) {
	case fairqueue.UserLimitReached:
		s.tasks.Leave()
		return status.ErrTooManyRequests.Withf("%d of your requests are pending, which is the limit: wait for their replies, then try again", s.queue.Limits().RequestsPerUser)
	case fairqueue.TotalLimitReached:
		s.tasks.Leave()
		return status.ErrOverloaded.Withf("too many requests at the moment: try again")
	}
	s.queue.AcquireFunc(j.request.user, func() { go s.serveQueued(j) })
	return nil
}

// serveQueued serves a request that the fair queue has selected, and starts the user's
// cooldown. The request leaves the queue before the reply is sent, so that the client can send
// another one immediately.
func (s *Service) serveQueued(j job) {
	defer s.tasks.Leave()
	start := time.Now()
	m := s.buildReply(j)
	s.queue.Release(j.request.user, s.cooldownAfter(j.request.user, time.Since(start), len(m.Data)))
	s.queue.Leave(j.request.user)
	if j.deliverLocal != nil {
		j.deliverLocal([]*nats.Msg{m})
	} else {
		s.send(j, m)
	}
}

// cooldownAfter returns how long a user's slot stays unavailable after a reply. That is the
// time the reply took, so that one user's requests leave half of the time to others, or the
// time until the user's byte allowance has refilled, if that is longer. The allowance covers
// the cost of passing the bytes to the gateway and the client, which is much higher than
// producing them and is not metered there.
func (s *Service) cooldownAfter(u status.UserID, elapsed time.Duration, bytes int) time.Duration {
	return max(min(elapsed, maxCooldown), s.byteAllowance.Spend(time.Now(), u, streampos.ChargedBytes(u, bytes)))
}

// buildReply runs the handler and returns the reply message. A panic in the handler fails only
// this request.
func (s *Service) buildReply(j job) (m *nats.Msg) {
	defer func() {
		if p := recover(); p != nil {
			s.opts.Logger.Error("edge: panic in request handler", "subject", j.subject, "panic", p, "stack", string(debug.Stack()))
			m = errorReply(j, toStatusError(errors.New("panic")))
		}
	}()
	ctx, cancel := context.WithDeadline(s.tasks.Context(), j.receivedAt.Add(s.opts.timeoutFor(j.request.user)))
	defer cancel()
	data, err := runHandler(ctx, j)
	if err != nil {
		refusal := toStatusError(err)
		if refusal.Retryable() {
			s.opts.Logger.Warn("edge: request failed", "subject", j.subject, "error", err)
		}
		return errorReply(j, refusal)
	}
	j.stats.record(time.Since(j.receivedAt), nil) // count before replying, so that the requester sees current stats
	return &nats.Msg{Subject: j.reply, Data: data}
}

func runHandler(ctx context.Context, j job) ([]byte, error) {
	if err := ctx.Err(); err != nil { // the request may have timed out in the queue
		return nil, err
	}
	return j.handle(ctx, j.request)
}

// reject replies with the micro error headers and e as the payload.
func (s *Service) reject(j job, e *status.Error) { s.send(j, errorReply(j, e)) }

func errorReply(j job, e *status.Error) *nats.Msg {
	j.stats.record(time.Since(j.receivedAt), e)
	return &nats.Msg{
		Subject: j.reply,
		Header: nats.Header{
			micro.ErrorHeader:     {e.Description},
			micro.ErrorCodeHeader: {strconv.Itoa(e.Code)},
		},
		Data: e.Response(),
	}
}

func (s *Service) send(j job, m *nats.Msg) {
	if err := s.nc.PublishMsg(m); err != nil {
		s.opts.Logger.Error("edge: failed to send reply", "subject", j.subject, "error", err)
	}
}
