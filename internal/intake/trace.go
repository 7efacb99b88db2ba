package intake

import (
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

const (
	// tracedToken marks the reply subject of a sampled status:
	// <ackRouter.redirectPrefix>traced.<number>, followed by the publisher's reply subject if there is
	// one.
	tracedToken = "traced"
	// A store span does not wait for the acknowledgement if maxStoreSpans spans are already
	// waiting, or if the reply subject is longer than maxTracedReply bytes.
	maxStoreSpans  = 16 << 10
	maxTracedReply = 512
)

// storeSpans holds the spans that wait for JetStream's reply. The zero value is ready for use.
type storeSpans struct {
	mu     sync.Mutex // guards the fields below
	lastID uint64
	open   map[uint64]*storeSpan
}

type storeSpan struct {
	span    span.Span
	outcome span.Outcome
	timeout *time.Timer
}

// checkTraced calls validate, inside a span if the status is sampled.
func (s *Service) checkTraced(submitted ingest.Submission, lookup lookupFunc) (*nats.Msg, *status.Error) {
	if sp := s.opts.Tracer.Validate(span.ParentOf(submitted.Header)); sp != nil {
		return s.validateInSpan(sp, submitted, lookup)
	}
	return s.validate(submitted, lookup)
}

// validateInSpan validates a status, marks it as sampled and ends the span.
func (s *Service) validateInSpan(sp span.Span, submitted ingest.Submission, lookup lookupFunc) (*nats.Msg, *status.Error) {
	m, refusal := s.validate(submitted, lookup)
	if refusal == nil {
		if m.Header == nil {
			m.Header = nats.Header{}
		}
		m.Header[span.Header] = []string{sp.Traceparent()}
	}
	sp.End(span.Outcome{Conversation: submitted.Conversation, Category: submitted.Category, Err: refusal})
	return m, refusal
}

// storeTraced is like route, for a sampled status. JetStream replies to the Service instead
// of the publisher, so that the span can record the duration and the result of the write.
func (s *Service) storeTraced(runs ingest.Submitter, c status.ConversationID, cat status.Category, m *nats.Msg) *status.Error {
	parent := span.ParentOf(m.Header)
	parent.Traceparent = m.Header.Get(span.Header)
	sp := s.opts.Tracer.Store(parent)
	if sp == nil {
		return s.route(runs, c, cat, m)
	}
	m.Header[span.Header] = []string{sp.Traceparent()}
	pending := &storeSpan{span: sp, outcome: span.Outcome{Conversation: c, Category: cat}}
	number, registered := s.expectAck(pending, m)
	refusal := s.route(runs, c, cat, m)
	switch {
	case !registered:
		pending.outcome.Err = refusal
		sp.End(pending.outcome)
	case refusal != nil:
		s.endStoreSpan(number, ingest.Outcome{Err: refusal})
	}
	return refusal
}

// expectAck registers the span and redirects m's reply subject to the Service, unless a
// limit is reached or m may be a delta without one (see store).
func (s *Service) expectAck(pending *storeSpan, m *nats.Msg) (number uint64, registered bool) {
	spans := &s.storeSpans
	spans.mu.Lock()
	defer spans.mu.Unlock()
	if len(spans.open) >= maxStoreSpans || len(m.Reply) > maxTracedReply {
		return 0, false
	}
	if m.Reply == "" && mayBeDelta(m.Data) {
		return 0, false
	}
	if spans.open == nil {
		spans.open = map[uint64]*storeSpan{}
	}
	spans.lastID++
	number = spans.lastID
	spans.open[number] = pending
	s.relay.acquire() // makes Stop wait until the reply is relayed
	pending.timeout = time.AfterFunc(ackTimeout, func() { s.endStoreSpan(number, ingest.Outcome{Err: errUnacknowledged}) })
	m.Reply = strings.TrimSuffix(s.acks.redirectPrefix+tracedToken+"."+strconv.FormatUint(number, 10)+"."+m.Reply, ".")
	return number, true
}

// endStoreSpan ends a span with the given outcome, unless it has already ended.
func (s *Service) endStoreSpan(number uint64, o ingest.Outcome) {
	spans := &s.storeSpans
	spans.mu.Lock()
	pending := spans.open[number]
	delete(spans.open, number)
	spans.mu.Unlock()
	if pending == nil {
		return
	}
	pending.timeout.Stop()
	pending.outcome.Sequence = o.Ack.Sequence
	pending.outcome.Duplicate = o.Ack.Duplicate
	pending.outcome.Err = o.Err
	pending.span.End(pending.outcome)
	s.relay.release()
}
