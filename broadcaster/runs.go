package broadcaster

import (
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/status"
)

// Runs handles run requests, and the statuses that belong to runs.
type Runs interface {
	// Wants reports whether Submit could take, reject or delay a status with this normalized
	// payload. It does not block, and keeps no reference to the payload.
	Wants(c status.ConversationID, cat status.Category, payload []byte) bool
	// Submit is called for every valid status. If it neither takes nor rejects the status, the
	// status is stored as usual.
	Submit(c status.ConversationID, cat status.Category, m *nats.Msg) (taken bool, refusal *status.Error)
	// Request executes a service's status.RunRequest in the background.
	Request(c status.ConversationID, body []byte, reply func([]byte))
}

// msgRequester is an optional interface that Runs may implement, for replies that depend on the
// requester.
type msgRequester interface {
	RequestMsg(c status.ConversationID, m *nats.Msg, reply func([]byte))
}

// parse is like status.ParseSubmitSubject, but also accepts status.RunRequests as the category.
func (b *Broadcaster) parse(subject string) (status.ConversationID, status.Category, error) {
	c, cat, err := status.ParseSubmitSubject(subject)
	if err == nil || b.opts.Runs == nil {
		return c, cat, err
	}
	if tokens := strings.SplitN(subject, ".", 5); len(tokens) >= 4 && tokens[3] == string(status.RunRequests) {
		tokens[3] = "workflow"
		c, _, err = status.ParseSubmitSubject(strings.Join(tokens, "."))
		return c, status.RunRequests, err
	}
	return c, cat, err
}

// handleRunRequest checks that the conversation exists and passes the request to Options.Runs.
func (b *Broadcaster) handleRunRequest(m submission, lookup lookupFunc, c status.ConversationID) *status.Error {
	if refusal := b.checkCategory(lookup, c, status.RunRequests); refusal != nil {
		return refusal
	}
	b.requestRun(c, m.Msg, m.check, maxRunRepeats)
	return nil
}

// maxRunRepeats is how many revocations one run request may be repeated for.
const maxRunRepeats = 3

// requestRun passes a request to Options.Runs, which rejects it if any key that may publish to the
// conversation is revoked meanwhile. It repeats the request if that key cannot have sent it.
func (b *Broadcaster) requestRun(c status.ConversationID, m *nats.Msg, check senderCheck, repeats int) {
	respond := func(reply []byte) {
		if refusal := status.ErrorOf(reply); refusal != nil {
			if repeats > 0 && b.senders != nil && b.senders.AwaitRevocation(b.tasks.Context(), refusal) && check.refusal() == nil {
				b.requestRun(c, m, check, repeats-1)
				return
			}
			b.reportRejection(m, refusal)
			if refusal.Retryable() {
				b.reportTurnedAway(m)
			}
		}
		if m.Reply != "" {
			_ = b.nc.Publish(m.Reply, reply) // if this fails, the service retries
		}
	}
	if runs, ok := b.opts.Runs.(msgRequester); ok {
		runs.RequestMsg(c, m, respond)
	} else {
		b.opts.Runs.Request(c, m.Data, respond)
	}
}

// store forwards a valid status, through its run if it has one.
func (b *Broadcaster) store(c status.ConversationID, cat status.Category, m *nats.Msg) *status.Error {
	// A run fails if it rejects a delta that has no reply subject, so such a delta must not get one.
	return b.markers.send(m.Subject, m.Reply, len(m.Data), m.Reply == "", func(reply string) *status.Error {
		m.Reply = reply
		if b.opts.Tracer != nil && m.Header[span.Header] != nil {
			return b.storeTraced(c, cat, m)
		}
		return b.route(c, cat, m)
	})
}

// route is like store, without tracing.
func (b *Broadcaster) route(c status.ConversationID, cat status.Category, m *nats.Msg) *status.Error {
	if b.opts.Runs == nil {
		return b.forward(m)
	}
	reply := m.Reply
	taken, refusal := b.opts.Runs.Submit(c, cat, m)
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
