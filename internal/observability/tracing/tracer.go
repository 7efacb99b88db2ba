package tracing

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/platform/buildinfo"
	"github.com/statuswire/statuswire/status"
)

// flushTimeout is how long Stop waits for the collector.
const flushTimeout = 2 * time.Second

// Tracer records spans and exports them in the background. If the export queue is full, it
// drops them. It implements span.Tracer and is safe for concurrent use.
type Tracer struct {
	sampler    sampler
	exporter   *exporter
	provider   *sdktrace.TracerProvider
	spans      trace.Tracer
	deliveries deliveries
}

// Start begins exporting for the named node. It does not wait for the collector.
func Start(ctx context.Context, s *Settings, node string, log *slog.Logger) (*Tracer, error) {
	defer s.apply()()
	res, err := resource.New(ctx, resource.WithTelemetrySDK(), resource.WithAttributes(
		attribute.String("service.name", "statuswire"),
		attribute.String("service.version", buildinfo.Read().Semantic()),
		attribute.String("service.instance.id", node),
	), resource.WithFromEnv())
	if err != nil {
		return nil, err
	}
	t := &Tracer{sampler: s.sampler, deliveries: deliveries{window: deliveryWindow}}
	if t.exporter, err = newExporter(ctx, s, log); err != nil {
		return nil, errors.New(s.redact(err))
	}
	t.provider = sdktrace.NewTracerProvider(
		sdktrace.WithResource(res),
		sdktrace.WithSampler(sdktrace.AlwaysSample()), // t.sampler makes the decision
		sdktrace.WithBatcher(t.exporter),
	)
	t.spans = t.provider.Tracer("github.com/statuswire/statuswire")
	if len(s.ignored) > 0 {
		log.Warn("traces are exported without TLS because the endpoint begins with http://", "collector", s.collector, "ignored", s.ignored)
	}
	log.Info("exporting traces", "collector", s.collector, "protocol", s.protocol)
	return t, nil
}

// Stop exports the remaining spans. It drops them after two seconds, or when ctx ends.
func (t *Tracer) Stop(ctx context.Context) error {
	t.endDeliveries()
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	context.AfterFunc(ctx, t.exporter.abort)
	return t.provider.Shutdown(context.WithoutCancel(ctx))
}

// Validate implements span.Tracer. Without a valid parent, the span begins a new trace.
func (t *Tracer) Validate(p span.Parent) span.Span {
	parent := parseTraceparent(p.Traceparent)
	if !t.sampler.samples(parent) {
		return nil
	}
	return operation{t.start("statuswire.validate", parent, p.Tracestate, trace.WithSpanKind(trace.SpanKindConsumer))}
}

// Store implements span.Tracer.
func (t *Tracer) Store(p span.Parent) span.Span {
	parent := parseTraceparent(p.Traceparent)
	if !parent.valid() {
		return nil
	}
	return operation{t.start("statuswire.store", parent, p.Tracestate, trace.WithSpanKind(trace.SpanKindProducer))}
}

func (t *Tracer) start(name string, parent traceparent, tracestate string, opts ...trace.SpanStartOption) trace.Span {
	ctx := context.Background()
	if parent.valid() {
		state, _ := trace.ParseTraceState(strings.Clone(tracestate)) // a malformed one is dropped
		ctx = trace.ContextWithRemoteSpanContext(ctx, trace.NewSpanContext(trace.SpanContextConfig{
			TraceID: parent.trace, SpanID: parent.span, TraceFlags: parent.flags, TraceState: state,
		}))
	}
	_, s := t.spans.Start(ctx, name, opts...)
	return s
}

// operation implements span.Span.
type operation struct{ span trace.Span }

func (o operation) Traceparent() string {
	c := o.span.SpanContext()
	return "00-" + c.TraceID().String() + "-" + c.SpanID().String() + "-" + c.TraceFlags().String()
}

func (o operation) End(outcome span.Outcome) {
	o.span.SetAttributes(attributes(outcome)...)
	if outcome.Err != nil {
		o.span.SetStatus(codes.Error, errorType(outcome.Err))
	}
	o.span.End()
}

func attributes(o span.Outcome) []attribute.KeyValue {
	all := append(make([]attribute.KeyValue, 0, 5),
		attribute.String("statuswire.conversation", strings.Clone(string(o.Conversation))),
		attribute.String("statuswire.category", strings.Clone(string(o.Category))))
	if o.Sequence != 0 {
		all = append(all, attribute.Int64("statuswire.sequence", int64(o.Sequence)))
	}
	if o.Duplicate {
		all = append(all, attribute.Bool("statuswire.duplicate", true))
	}
	if o.Err != nil {
		all = append(all, attribute.String("error.type", errorType(o.Err)))
	}
	return all
}

// errorType returns the error's name, or the numeric code of a JetStream error.
func errorType(err *status.Error) string {
	for _, known := range status.Errors() {
		if known.Error.Is(err) {
			return known.Name
		}
	}
	return strconv.Itoa(err.ErrCode)
}
