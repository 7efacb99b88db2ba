package runs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// Do executes a status.RunRequest. The caller has checked access to the conversation. An
// operator's list without a conversation covers all of them.
func (s *Service) Do(ctx context.Context, c status.ConversationID, sender Sender, body []byte) ([]byte, *status.Error) {
	request, statusErr := state.ParseRequest(body, sender.Role, sender.ActsForUsers)
	if statusErr != nil {
		return nil, statusErr
	}
	if request.User != "" {
		return s.doForUser(ctx, c, sender.Key, request)
	}
	var digest string
	request.Text, digest = shorten.Question(request.Text)
	return s.do(ctx, call{Conversation: c, Sender: sender, Request: request, TextDigest: digest})
}

// Inspect executes an operator's get or list. A list may have the fields of a runop.Inspection.
func (s *Service) Inspect(ctx context.Context, c status.ConversationID, body []byte) ([]byte, *status.Error) {
	var both struct {
		status.RunRequest
		runop.Inspection
	}
	if err := json.Unmarshal(body, &both); err != nil {
		return nil, status.ErrBadRequest.Withf("request is invalid: %v", err)
	}
	body, _ = json.Marshal(both.RunRequest) // decoded JSON always encodes
	request, statusErr := state.ParseRequest(body, RoleOperator, false)
	if statusErr != nil {
		return nil, statusErr
	}
	return s.do(ctx, call{Conversation: c, Sender: Sender{Role: RoleOperator}, Request: request, Inspection: both.Inspection})
}

// End executes an operator's end request, which applies to whichever attempt is current.
func (s *Service) End(ctx context.Context, c status.ConversationID, body []byte) ([]byte, *status.Error) {
	request, statusErr := state.ParseRequest(body, RoleService, false)
	if statusErr != nil {
		return nil, statusErr
	}
	request.Op = runop.End
	return s.do(ctx, call{Conversation: c, Sender: Sender{Role: RoleOperator}, Request: request})
}

// Request is Do for a service's NATS request. It returns at once and calls reply later.
func (s *Service) Request(c status.ConversationID, body []byte, reply func([]byte)) {
	s.RequestMsg(c, &nats.Msg{Data: body}, reply)
}

// RequestMsg is like Request, but takes the whole message, which identifies the recipient of
// the reply.
func (s *Service) RequestMsg(c status.ConversationID, m *nats.Msg, reply func([]byte)) {
	body := bytes.Clone(m.Data)
	sender := Sender{Role: RoleService, Reader: s.deps.ReaderOf(m)}
	sender.Began, _ = ingest.Began(m.Header.Get(status.HeaderAge), time.Now()) // the intake has checked it
	if s.deps.Publishers != nil {
		sender.PossibleKeys = s.deps.Publishers(c, status.RunRequests)
	}
	s.spawn(reply, func() ([]byte, *status.Error) { return s.Do(s.tasks.Context(), c, sender, body) })
}

// RequestForUser is like Request, for a cancel or an answer from a key that may act for users.
// It keeps body.
func (s *Service) RequestForUser(c status.ConversationID, key credential.Key, body []byte, reply func([]byte)) {
	s.spawn(reply, func() ([]byte, *status.Error) {
		request, statusErr := state.ParseRequest(body, RoleService, true)
		switch {
		case statusErr != nil:
			return nil, statusErr
		case request.User == "":
			return nil, status.ErrBadRequest.Withf("this subject takes only cancel and answer: send %s to %s",
				request.Op, status.Subject(c, status.RunRequests))
		}
		return s.doForUser(s.tasks.Context(), c, &key, request)
	})
}

// doForUser executes a key's request as that of the user whom it names. Nobody has checked that
// user's access yet, and the owner checks it only if the request changes the run.
func (s *Service) doForUser(
	ctx context.Context, c status.ConversationID, key *credential.Key, request status.RunRequest,
) ([]byte, *status.Error) {
	sender := Sender{Role: RoleUser, User: request.User, Key: key}
	checkCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if statusErr := s.deps.Authorize(checkCtx, c, sender); statusErr != nil {
		return nil, statusErr
	}
	return s.do(ctx, call{Conversation: c, Sender: sender, Request: request})
}

func (s *Service) spawn(reply func([]byte), work func() ([]byte, *status.Error)) {
	select {
	case s.slots <- struct{}{}:
	default:
		reply(status.ErrOverloaded.Withf("too many run requests at the moment: retry").Response())
		return
	}
	go func() { // exits on the request's timeout, or on Stop
		defer func() { <-s.slots }()
		data, statusErr := work()
		if statusErr != nil {
			data = errorReply(statusErr)
		}
		reply(data)
	}()
}

func errorReply(e *status.Error) []byte {
	if seconds := runop.HeldSeconds(e); seconds > 0 {
		return clienterr.JSON(e, seconds)
	}
	return e.Response()
}

// do executes a call on the owner, on whichever node. While there is no owner, it retries until its timeout.
func (s *Service) do(ctx context.Context, call call) ([]byte, *status.Error) {
	wait, _ := state.ParseWait(call.Request.Wait)
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+wait)
	defer cancel()
	if wait > 0 {
		s.mu.Lock()
		pollsCtx := s.pollsCtx
		s.mu.Unlock()
		defer context.AfterFunc(pollsCtx, cancel)()
	}
	if op := call.Request.Op; op == runop.Start || op == runop.Release || op == runop.End {
		if statusErr := s.flushDeltas(ctx, journal.Key{Conversation: call.Conversation, Run: call.Request.Run}); statusErr != nil {
			return nil, statusErr
		}
	}
	for {
		data, statusErr := s.executeLocally(ctx, call)
		if statusErr == errNotOwner && s.deps.Clustered {
			data, statusErr = s.executeRemotely(ctx, call)
		}
		if statusErr != errNotOwner || s.tasks.Context().Err() != nil {
			return data, statusErr
		}
		if !pause.For(ctx.Done(), state.TickInterval/2) {
			return data, errNotOwner
		}
	}
}

// AbortLongPolls ends the long polls that have arrived on this node, as if they had timed out.
func (s *Service) AbortLongPolls() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.abortPolls()
	s.pollsCtx, s.abortPolls = context.WithCancel(context.Background())
}

func (s *Service) executeLocally(ctx context.Context, c call) ([]byte, *status.Error) {
	o := s.owner.Load()
	if o == nil || !o.confirmActive() {
		return nil, errNotOwner
	}
	reply, err := o.execute(ctx, c)
	var data []byte
	if err == nil {
		data, err = strictjson.Encode(reply)
	}
	var statusErr *status.Error
	if err != nil && (!errors.As(err, &statusErr) || statusErr.ErrCode < 20000) { // lower codes are JetStream's
		statusErr = errUnavailable
	}
	if statusErr != nil && statusErr.Is(status.ErrRunNotFound) && s.mayBeDeposed() { // its successor may have the run
		statusErr = errUnavailable
	}
	if s.deps.Clustered && (c.has(runop.Reads) || c.Sender.Role == RoleUser) && s.deps.MayLackDeletions() {
		data, statusErr = nil, errUnavailable
	}
	if statusErr == errUnavailable && o.ctx.Err() != nil && c.has(runop.Reads) && c.Request.Wait == "" {
		statusErr = errNotOwner // the next owner can repeat it
	}
	return data, statusErr
}

// mayBeDeposed is true for a partitioned owner, which leads STATUS for seconds after the others' election.
func (s *Service) mayBeDeposed() bool { return s.deps.Clustered && s.deps.CheckWritable() != nil }

func (s *Service) executeRemotely(ctx context.Context, c call) ([]byte, *status.Error) {
	// A new owner's announcement aborts the requests in flight, even one that nobody has received.
	if !s.deps.HasStateSubscriber(requestSubject) {
		return nil, errNotOwner
	}
	if r := c.Request; r.Op == runop.Get && r.Wait == "" && (r.Parts == nil || *r.Parts) {
		if err := s.forwardedReads.Acquire(ctx, 1); err != nil {
			return nil, errUnavailable
		}
		defer s.forwardedReads.Release(1)
	}
	s.mu.Lock()
	remoteCtx := s.remoteCtx
	s.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(remoteCtx, cancel)()
	c.TakesCount = c.Request.Op == runop.End
	body, err := strictjson.Encode(c)
	if err != nil {
		return nil, errUnavailable
	}
	m, err := s.deps.State.RequestWithContext(ctx, requestSubject, body)
	if errors.Is(err, nats.ErrNoResponders) {
		return nil, errNotOwner
	}
	if err != nil {
		return nil, errUnavailable
	}
	statusErr := status.ErrorOf(m.Data)
	if statusErr != nil && *statusErr == *errNotOwner {
		statusErr = errNotOwner
	}
	if statusErr == nil && c.OnlyRun != "" {
		return narrowReply(c, m.Data)
	}
	return m.Data, statusErr
}
