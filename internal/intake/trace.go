package intake

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// storeSpan records the duration and the result of a write.
type storeSpan struct {
	span    span.Span
	outcome span.Outcome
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

// beginStoreSpan returns nil if the status is not sampled.
func (s *Service) beginStoreSpan(valid *ingest.Status) *storeSpan {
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
	return &storeSpan{span: sp, outcome: span.Outcome{Conversation: valid.Conversation, Category: valid.Category}}
}

func (s *storeSpan) end(o ingest.Outcome) {
	s.outcome.Sequence = o.Ack.Sequence
	s.outcome.Duplicate = o.Ack.Duplicate
	s.outcome.Err = o.Err
	s.span.End(s.outcome)
}
