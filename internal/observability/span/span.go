// Package span defines the tracing interfaces that components use. It does not import
// OpenTelemetry; package tracing implements the interfaces.
package span

import (
	"strings"

	"github.com/statuswire/statuswire/status"
)

// Header is stored with a sampled status. It holds the context of the status's latest span in
// the format of traceparent, so the publisher's own traceparent reaches subscribers unchanged.
const Header = "Status-Trace"

// Parent is a W3C trace context as it was received. It may be empty or malformed.
type Parent struct {
	Traceparent string
	Tracestate  string
}

// ParentOf returns the publisher's trace context. Header names match in any letter case,
// because OpenTelemetry's carriers differ in that.
func ParentOf(header map[string][]string) Parent {
	var p Parent
	for name, values := range header {
		switch {
		case len(values) == 0:
		case len(name) == len("traceparent") && strings.EqualFold(name, "traceparent"):
			p.Traceparent = values[0]
		case len(name) == len("tracestate") && strings.EqualFold(name, "tracestate"):
			p.Tracestate = strings.Join(values, ",")
		}
	}
	return p
}

// Tracer starts the spans of a published status. It never blocks and is safe for concurrent use.
type Tracer interface {
	// Validate makes the sampling decision. For a status that is not sampled, it returns nil
	// and allocates nothing.
	Validate(Parent) Span
	// Store continues the trace of a sampled status. It returns nil for a malformed parent.
	Store(Parent) Span
}

// Span is an operation in progress.
type Span interface {
	// Traceparent returns the span's context, for Header.
	Traceparent() string
	// End must be called once.
	End(Outcome)
}

// Outcome holds the attributes that a span records.
type Outcome struct {
	Conversation status.ConversationID
	Category     status.Category
	Sequence     uint64 // 0 if not known
	Duplicate    bool
	// Err is the refusal, if any. Only its code is recorded: the text may quote the status.
	Err *status.Error
}
