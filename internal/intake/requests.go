package intake

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// AdmitRunRequest checks the conversation of a run request that did not arrive over NATS. It
// works between Start and Stop. began is zero if the request has no age.
func (s *Service) AdmitRunRequest(ctx context.Context, c status.ConversationID, body []byte, arrivedAt, began time.Time) *status.Error {
	if refusal := s.checkStall(arrivedAt); refusal != nil {
		return refusal
	}
	if refusal := awaitPassed(ctx, s.transit.passed(c), true); refusal != nil {
		return refusal
	}
	refusal := s.checkRunRequest(localIntake{s}.newLookupFunc(ctx), c, body, began)
	return cmp.Or(refusal, s.checkStall(arrivedAt)) // the lookup may have outlasted a stall
}

// handleRunRequest checks that the conversation exists and passes the request to Deps.Runs.
func (s *Service) handleRunRequest(request heldStatus, lookup lookupFunc) *status.Error {
	p := request.published()
	if refusal := s.checkSubjects(p); refusal != nil {
		return refusal
	}
	m := &nats.Msg{Subject: p.Subject, Reply: string(p.Reply), Header: headerMap(p), Data: p.Data}
	began, refusal := ingest.Began(m.Header.Get(status.HeaderAge), p.ArrivedAt)
	if refusal = cmp.Or(refusal, s.checkRunRequest(lookup, p.Conversation, p.Data, began)); refusal != nil {
		return refusal
	}
	passed := s.transit.passed(p.Conversation)
	if passed != nil && s.waitingRuns.Load() >= maxWaitingRuns {
		return errOverloaded
	}
	if canReply(p) {
		s.runRequests.Store(m, nil)
	}
	proceed := func() {
		if !began.IsZero() {
			m.Header.Set(status.HeaderAge, ingest.Age(began)) // it may have waited
		}
		s.requestRun(request, m, maxRunRepeats)
	}
	if passed == nil {
		proceed()
	} else {
		s.proceedAfter(passed, request, m, proceed)
	}
	return nil
}

// maxWaitingRuns limits the run requests that wait for their conversation's lane.
const maxWaitingRuns = 4096

var errStatusesPending = status.ErrUnavailable.Withf("earlier statuses of the conversation are not stored yet: try again")

// proceedAfter keeps a run request from overtaking the statuses in its conversation's lane.
func (s *Service) proceedAfter(passed <-chan struct{}, request heldStatus, m *nats.Msg, proceed func()) {
	p := request.published()
	request.generation = s.deps.Directory.Generation(p.Conversation)
	d := s.beginDelay(p.Conversation, p.Category, p.Data)
	s.waitingRuns.Add(1)
	s.transit.tasks.Go(func() {
		defer s.waitingRuns.Add(-1)
		defer d.end()
		refusal := cmp.Or(awaitPassed(s.transit.tasks.Context(), passed, canReply(p)), s.checkSender(&request))
		if refusal == nil && s.wasDeleted(&request) {
			refusal = ingest.Deleted(p.Conversation, p.Data)
		}
		if refusal == nil {
			proceed()
		} else if _, isWaiting := s.runRequests.LoadAndDelete(m); isWaiting || !canReply(p) {
			s.reject(p, refusal)
		}
	})
}

// awaitPassed waits for a result of transit.passed. A sender that can retry is told to before its own timeout.
func awaitPassed(ctx context.Context, passed <-chan struct{}, canRetry bool) *status.Error {
	if passed == nil {
		return nil
	}
	var timeout <-chan time.Time
	if canRetry {
		timeout = time.After(ackTimeout - ackGracePeriod)
	}
	select {
	case <-passed:
		return nil
	case <-timeout:
	case <-ctx.Done():
	}
	return errStatusesPending
}

// maxRunRepeats is how many revocations one run request may be repeated for.
const maxRunRepeats = 3

// requestRun passes a request to Deps.Runs, which rejects it if any key that may publish to the
// conversation is revoked meanwhile. It repeats the request if that key cannot have sent it.
func (s *Service) requestRun(request heldStatus, m *nats.Msg, repeats int) {
	respond := func(reply []byte) {
		if refusal := status.ErrorOf(reply); refusal != nil {
			if repeats > 0 && s.deps.Senders.AwaitRevocation(s.tasks.Context(), refusal) && s.checkSender(&request) == nil {
				s.requestRun(request, m, repeats-1)
				return
			}
			s.reportRejection(request.published(), refusal)
			if refusal.Retryable() {
				s.reportTurnedAway(request.published())
			}
		}
		s.replyToRunRequest(m, reply)
	}
	s.deps.Runs.RequestMsg(request.Conversation, m, respond)
}

// replyToRunRequest does nothing unless the request still waits for its reply.
func (s *Service) replyToRunRequest(m *nats.Msg, reply []byte) {
	if _, isWaiting := s.runRequests.LoadAndDelete(m); isWaiting {
		response := &nats.Msg{Subject: m.Reply, Header: s.batchOffer(m), Data: reply}
		_ = s.nc.PublishMsg(response) // if this fails, the service retries
	}
}

// batchOffer returns the header for a run request that has asked for a batch subject, if it has one.
func (s *Service) batchOffer(request *nats.Msg) nats.Header {
	nkey, serverID, hasAsked := strings.Cut(request.Header.Get(runop.HeaderBatchQuery), " ")
	if !hasAsked || serverID != s.nc.ConnectedServerId() { // another NATS system has passed it on
		return nil
	}
	return nats.Header{runop.HeaderBatchSubject: {s.opts.BatchSubject(nkey)}}
}
