package app

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/observability/tracing"
	"github.com/statuswire/statuswire/status"
)

// startTracing starts the export of traces if the OTEL_* variables ask for it. Invalid ones are
// ignored, and Options.Report logs them.
func (a *App) startTracing(ctx context.Context) error {
	settings, _ := tracing.FromEnvironment()
	if settings == nil {
		return nil
	}
	tracer, err := tracing.Start(ctx, settings, a.engine.Node(), a.log)
	if err != nil {
		a.log.Warn("tracing is off: the exporter failed to start", "error", err)
		return nil
	}
	a.tracing = tracer
	a.opts.Broadcaster.Tracer = tracer
	a.steps.add("export the remaining spans", tracer.Stop)
	return nil
}

func tracingWarnings() (all []error) {
	if _, err := tracing.FromEnvironment(); err != nil {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			all = append(all, errors.New(line))
		}
	}
	return all
}

// traceDeliveries adds tracing, if it is on, to the fan-out's OnDelivered callback.
func (a *App) traceDeliveries(next func(*fanout.Message, int)) func(*fanout.Message, int) {
	if a.tracing == nil {
		return next
	}
	return func(m *fanout.Message, receivers int) {
		next(m, receivers)
		a.traceDelivery(m, receivers)
	}
}

// traceDelivery records the live delivery of a sampled status.
func (a *App) traceDelivery(m *fanout.Message, receivers int) {
	parent := m.Header.Get(span.Header)
	if parent == "" || m.Replayed {
		return
	}
	c, cat, _ := status.ParseSubject(m.Subject)
	stored, _ := time.Parse(time.RFC3339Nano, m.Header.Get("Nats-Time-Stamp"))
	a.tracing.Delivered(span.Parent{Traceparent: parent, Tracestate: span.ParentOf(m.Header.Map()).Tracestate},
		span.Outcome{Conversation: c, Category: cat, Sequence: m.Sequence}, stored, receivers)
}
