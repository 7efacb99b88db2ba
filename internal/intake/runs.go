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
func (b *Broadcaster) parse(subject string) (status.ConversationID, status.Category, error) {
	c, cat, err := status.ParseSubmitSubject(subject)
	if err == nil || !b.hasRuns {
		return c, cat, err
	}
	if tokens := strings.SplitN(subject, ".", 5); len(tokens) >= 4 && tokens[3] == string(status.RunRequests) {
		tokens[3] = "workflow"
		c, _, err = status.ParseSubmitSubject(strings.Join(tokens, "."))
		return c, status.RunRequests, err
	}
	return c, cat, err
}

// handleRunRequest checks that the conversation exists and passes the request to Deps.Runs.
func (b *Broadcaster) handleRunRequest(m submission, lookup lookupFunc, c status.ConversationID) *status.Error {
	if refusal := b.checkCategory(lookup, c, status.RunRequests); refusal != nil {
		return refusal
	}
	b.requestRun(c, m.Msg, m.check, maxRunRepeats)
	return nil
}

// maxRunRepeats is how many revocations one run request may be repeated for.
const maxRunRepeats = 3

// requestRun passes a request to Deps.Runs, which rejects it if any key that may publish to the
// conversation is revoked meanwhile. It repeats the request if that key cannot have sent it.
func (b *Broadcaster) requestRun(c status.ConversationID, m *nats.Msg, check senderCheck, repeats int) {
	respond := func(reply []byte) {
		if refusal := status.ErrorOf(reply); refusal != nil {
			if repeats > 0 && b.deps.Senders.AwaitRevocation(b.tasks.Context(), refusal) && check.refusal() == nil {
				b.requestRun(c, m, check, repeats-1)
				return
			}
			b.reportRejection(m, refusal)
			if refusal.Retryable() {
				b.reportTurnedAway(m)
			}
		}
		if m.Reply != "" {
			_ = b.nc.PublishMsg(&nats.Msg{Subject: m.Reply, Header: b.batchOffer(m), Data: reply}) // if this fails, the service retries
		}
	}
	b.deps.Runs.RequestMsg(c, m, respond)
}

// batchOffer returns the header for a run request that has asked for a batch subject, if it has one.
func (b *Broadcaster) batchOffer(request *nats.Msg) nats.Header {
	nkey, serverID, hasAsked := strings.Cut(request.Header.Get(runop.HeaderBatchQuery), " ")
	if !hasAsked || serverID != b.nc.ConnectedServerId() { // another NATS system has passed it on
		return nil
	}
	return nats.Header{runop.HeaderBatchSubject: {b.opts.BatchSubject(nkey)}}
}

// store forwards a valid status, through its run if it has one.
func (b *Broadcaster) store(runs ingest.Submitter, c status.ConversationID, cat status.Category, m *nats.Msg) *status.Error {
	// A run fails if it rejects a delta that has no reply subject, so such a delta must not get one.
	return b.markers.send(m.Subject, m.Reply, len(m.Data), m.Reply == "", func(reply string) *status.Error {
		m.Reply = reply
		if b.opts.Tracer != nil && m.Header[span.Header] != nil {
			return b.storeTraced(runs, c, cat, m)
		}
		return b.route(runs, c, cat, m)
	})
}

// route is like store, without tracing.
func (b *Broadcaster) route(runs ingest.Submitter, c status.ConversationID, cat status.Category, m *nats.Msg) *status.Error {
	if !b.hasRuns {
		return b.forward(m)
	}
	reply := m.Reply
	taken, refusal := runs.Submit(c, cat, m)
	switch {
	case refusal != nil:
		return refusal
	case !taken:
		return b.forward(m)
	case reply != "":
		b.recent.record(sendRecord{reply: reply, sentAt: time.Now()})
	}
	b.counts.forwarded.Add(1)
	return nil
}
