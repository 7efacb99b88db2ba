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
	"github.com/statuswire/statuswire/status"
)

// handler answers one verb: with JSON, or an error for refusalOf.
type handler func(ctx context.Context, r request) ([]byte, error)

// job is a request with the time of its arrival.
type job struct {
	subject, reply string
	request        request
	handle         handler
	stats          *endpointStats
	receivedAt     time.Time
	deliverLocal   func([]*nats.Msg) // takes the reply to a history request, if it does not go over NATS
}

// receive makes the micro handler of an endpoint. It runs in the endpoint's only
// goroutine and does not wait: the answer comes when it is the user's turn, and must
// not touch micro's request any more.
func (s *Service) receive(h handler) func(*endpointStats) micro.HandlerFunc {
	return func(stats *endpointStats) micro.HandlerFunc {
		return func(m micro.Request) {
			j := job{subject: m.Subject(), reply: m.Reply(), handle: h, stats: stats, receivedAt: time.Now()}
			if !hasAllowedReplySubject(j) {
				return
			}
			if err := s.enqueue(j, m); err != nil {
				s.reject(j, toStatusError(err))
			}
		}
	}
}

// canAnswer reports whether the answer may go where it is asked to: to the gateway
// when it forwards for a user, otherwise to another account, as operators', or to a
// browser's inbox on the server's own WebSocket listener.
func hasAllowedReplySubject(j job) bool {
	if strings.Count(j.subject, ".") == 4 {
		return status.CanReply(j.reply, status.ReplyGateway)
	}
	return status.CanReply(j.reply, status.ReplyImport, status.ReplyUser)
}

func (s *Service) enqueue(j job, m micro.Request) error {
	var err error
	if j.request, err = parseRequest(j.subject); err != nil {
		return err
	}
	j.request.body, j.request.token = m.Data(), credential.DecodeToken(m.Headers().Get(credential.HeaderToken))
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

// answerInTurn answers a request whose turn it is, and its user then rests. Who has the
// answer may ask again at once.
func (s *Service) serveQueued(j job) {
	defer s.tasks.Leave()
	start := time.Now()
	m := s.buildReply(j)
	s.queue.Release(j.request.user, s.cooldownAfter(j.request.user, time.Since(start), len(m.Data)))
	s.queue.Leave(j.request.user)
	s.send(j, m)
}

// restAfter is how long a user's place rests after an answer: as long as that took, so
// that one user's requests, however many, leave half of the time to others, or until
// the user's allowance of bytes is there again: making them costs little beside handing
// them on, to the gateway and to the browser, which nobody counts there.
func (s *Service) cooldownAfter(u status.UserID, elapsed time.Duration, bytes int) time.Duration {
	return max(min(elapsed, maxCooldown), s.byteAllowance.Spend(time.Now(), u, bytes))
}

// answerOf makes the answer to one request. A panic in what it calls ends that request
// only.
func (s *Service) buildReply(j job) (m *nats.Msg) {
	defer func() {
		if p := recover(); p != nil {
			s.opts.Logger.Error("edge: panic in request handler", "subject", j.subject, "panic", p, "stack", string(debug.Stack()))
			m = errorReply(j, toStatusError(errors.New("panic")))
		}
	}()
	ctx, cancel := context.WithDeadline(s.tasks.Context(), j.receivedAt.Add(s.opts.Timeout))
	defer cancel()
	data, err := runHandler(ctx, j)
	if err != nil {
		refusal := toStatusError(err)
		if refusal.Retryable() {
			s.opts.Logger.Warn("edge: request failed", "subject", j.subject, "error", err)
		}
		return errorReply(j, refusal)
	}
	j.stats.record(time.Since(j.receivedAt), nil) // who has the answer finds it counted
	return &nats.Msg{Subject: j.reply, Data: data}
}

func runHandler(ctx context.Context, j job) ([]byte, error) {
	if err := ctx.Err(); err != nil { // it may have waited too long in the queue
		return nil, err
	}
	return j.handle(ctx, j.request)
}

// refuse answers with a micro service's error headers and the wire error.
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
