package intake

import (
	"bytes"
	"cmp"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/status"
)

const (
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
	number  uint64 // 0 if it does not wait for the acknowledgement
	timeout *time.Timer
}

// parentOf returns the trace context in a header, whose bytes it borrows.
func parentOf(header natsproto.Header) (parent span.Parent) {
	for name, value := range header.All() {
		switch {
		case bytes.EqualFold(name, []byte("traceparent")):
			parent.Traceparent = cmp.Or(parent.Traceparent, textenc.BorrowString(value))
		case !bytes.EqualFold(name, []byte("tracestate")):
		case parent.Tracestate == "":
			parent.Tracestate = textenc.BorrowString(value)
		default:
			parent.Tracestate += "," + string(value)
		}
	}
	return parent
}

// beginValidateSpan returns nil if the status with this published header is not sampled.
func (s *Service) beginValidateSpan(header natsproto.Header) span.Span {
	if s.opts.Tracer == nil {
		return nil
	}
	return s.opts.Tracer.Validate(parentOf(header))
}

// endValidateSpan also marks the status as sampled.
func endValidateSpan(sp span.Span, valid *ingest.Status, refusal *status.Error) {
	if refusal == nil {
		valid.Header = natsproto.AppendField(valid.Header, span.Header, sp.Traceparent())
	}
	sp.End(span.Outcome{Conversation: valid.Conversation, Category: valid.Category, Err: refusal})
}

// beginStoreSpan returns nil if the status is not sampled. If it may, it redirects JetStream's reply
// to the Service, so that the span can record the duration and the result of the write.
func (s *Service) beginStoreSpan(valid *ingest.Status, mayRedirect bool) *storeSpan {
	if s.opts.Tracer == nil || valid.Header.Value(span.Header) == nil {
		return nil
	}
	sp := s.opts.Tracer.Store(span.Parent{
		Traceparent: valid.Header.Get(span.Header),
		Tracestate:  strings.Clone(parentOf(valid.Header).Tracestate),
	})
	if sp == nil {
		return nil
	}
	valid.Header = valid.Header.With(span.Header, sp.Traceparent())
	pending := &storeSpan{span: sp, outcome: span.Outcome{Conversation: valid.Conversation, Category: valid.Category}}
	if mayRedirect && len(valid.Reply) <= maxTracedReply {
		s.expectAck(pending, valid)
	}
	return pending
}

// noteSent ends a store span, unless an acknowledgement will.
func (s *Service) noteSent(pending *storeSpan, refusal *status.Error) {
	switch {
	case pending.number == 0:
		pending.outcome.Err = refusal
		pending.span.End(pending.outcome)
	case refusal != nil:
		s.endStoreSpan(pending.number, ingest.Outcome{Err: refusal})
	}
}

// expectAck registers the span and redirects the status's reply to the Service, unless too many
// spans wait already.
func (s *Service) expectAck(pending *storeSpan, valid *ingest.Status) {
	spans := &s.storeSpans
	spans.mu.Lock()
	defer spans.mu.Unlock()
	if len(spans.open) >= maxStoreSpans {
		return
	}
	if spans.open == nil {
		spans.open = map[uint64]*storeSpan{}
	}
	spans.lastID++
	number := spans.lastID
	pending.number = number
	spans.open[number] = pending
	s.ackProxy.acquire() // makes Stop wait until the reply is relayed
	pending.timeout = time.AfterFunc(ackTimeout, func() { s.endStoreSpan(number, ingest.Outcome{Err: errUnacknowledged}) })
	detour := replysubject.Detour{Kind: replysubject.Traced, Number: number, Publisher: string(valid.Reply)}
	valid.Reply = []byte(s.acks.detours.Detour(detour))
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
	s.ackProxy.release()
}
