package intake

import (
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// parse is like status.ParseSubmitSubject, but also accepts status.RunRequests as the category.
func (s *Service) parse(subject string) (status.ConversationID, status.Category, error) {
	c, cat, err := status.ParseSubmitSubject(subject)
	if err == nil || !s.hasRuns {
		return c, cat, err
	}
	if tokens := strings.SplitN(subject, ".", 5); len(tokens) >= 4 && tokens[3] == string(status.RunRequests) {
		tokens[3] = "workflow" // any valid category, to check the rest of the subject
		c, _, err = status.ParseSubmitSubject(strings.Join(tokens, "."))
		return c, status.RunRequests, err
	}
	return c, cat, err
}

// handleRunRequest checks that the conversation exists and passes the request to Deps.Runs.
func (s *Service) handleRunRequest(m submission, lookup lookupFunc, c status.ConversationID) *status.Error {
	if refusal := s.checkCategory(lookup, c, status.RunRequests); refusal != nil {
		return refusal
	}
	if m.Reply != "" {
		s.runRequests.Store(m.Msg, nil)
	}
	s.requestRun(c, m.Msg, m.check, maxRunRepeats)
	return nil
}

// maxRunRepeats is how many revocations one run request may be repeated for.
const maxRunRepeats = 3

// requestRun passes a request to Deps.Runs, which rejects it if any key that may publish to the
// conversation is revoked meanwhile. It repeats the request if that key cannot have sent it.
func (s *Service) requestRun(c status.ConversationID, m *nats.Msg, check senderCheck, repeats int) {
	respond := func(reply []byte) {
		if refusal := status.ErrorOf(reply); refusal != nil {
			if repeats > 0 && s.deps.Senders.AwaitRevocation(s.tasks.Context(), refusal) && check.refusal() == nil {
				s.requestRun(c, m, check, repeats-1)
				return
			}
			s.reportRejection(m, refusal)
			if refusal.Retryable() {
				s.reportTurnedAway(m)
			}
		}
		s.replyToRunRequest(m, reply)
	}
	s.deps.Runs.RequestMsg(c, m, respond)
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

// store forwards a valid status, through its run if it has one.
func (s *Service) store(runs ingest.Submitter, c status.ConversationID, cat status.Category, m *nats.Msg) *status.Error {
	// A run fails if it rejects a delta that has no reply subject, so such a delta must not get one.
	keepReply := m.Reply == ""
	return s.markers.send(m.Subject, m.Reply, len(m.Data), keepReply, func(reply string) *status.Error {
		m.Reply = reply
		if s.opts.Tracer != nil && m.Header[span.Header] != nil {
			return s.storeTraced(runs, c, cat, m)
		}
		return s.route(runs, c, cat, m)
	})
}

// route is like store, without tracing.
func (s *Service) route(runs ingest.Submitter, c status.ConversationID, cat status.Category, m *nats.Msg) *status.Error {
	if !s.hasRuns {
		return s.forward(m)
	}
	reply := m.Reply
	taken, refusal := runs.Submit(c, cat, m)
	switch {
	case refusal != nil:
		return refusal
	case !taken:
		return s.forward(m)
	case reply != "":
		s.recent.record(sendRecord{reply: reply, sentAt: time.Now()})
	}
	s.counts.forwarded.Add(1)
	return nil
}
