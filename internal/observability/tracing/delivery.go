package tracing

import (
	"maps"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"github.com/statuswire/statuswire/internal/observability/span"
)

const (
	// deliveryWindow is how long a delivery span collects receivers. The fan-out reports a status
	// once for each subscribed subject, and once for each filtered subscription.
	deliveryWindow = time.Second
	// maxDeliveries bounds the open spans, and each of the two generations of ended ones.
	maxDeliveries = 32 << 10
)

// deliveries are a node's delivery spans, by the id of their parent.
type deliveries struct {
	window time.Duration

	mu   sync.Mutex // guards the fields below and the fields of each delivery
	open map[trace.SpanID]*delivery
	// Recently ended, so that a late receiver does not start a second span.
	ended, prevEnded map[trace.SpanID]struct{}
}

type delivery struct {
	span      trace.Span
	receivers int
	last      time.Time
	timer     *time.Timer
}

// Delivered adds receivers to this node's span for a sampled status. The span lasts from the
// time that the status was stored, which may be zero, to the last receiver.
func (t *Tracer) Delivered(p span.Parent, outcome span.Outcome, stored time.Time, receivers int) {
	parent := parseTraceparent(p.Traceparent)
	now := time.Now()
	if !parent.valid() {
		return
	}
	all := &t.deliveries
	id := parent.span
	all.mu.Lock()
	defer all.mu.Unlock()
	if d := all.open[id]; d != nil {
		d.receivers += receivers
		d.last = now
		return
	}
	_, ended := all.ended[id]
	_, prevEnded := all.prevEnded[id]
	if ended || prevEnded || len(all.open) >= maxDeliveries {
		return
	}
	if stored.IsZero() || stored.After(now) { // clock skew between nodes
		stored = now
	}
	if all.open == nil {
		all.open = map[trace.SpanID]*delivery{}
	}
	all.open[id] = &delivery{
		span: t.start("statuswire.deliver", parent, p.Tracestate,
			trace.WithSpanKind(trace.SpanKindConsumer), trace.WithTimestamp(stored), trace.WithAttributes(attributes(outcome)...)),
		receivers: receivers,
		last:      now,
		timer:     time.AfterFunc(all.window, func() { t.endDelivery(id) }),
	}
}

func (t *Tracer) endDelivery(id trace.SpanID) {
	all := &t.deliveries
	all.mu.Lock()
	defer all.mu.Unlock()
	d := all.open[id]
	if d == nil {
		return
	}
	delete(all.open, id)
	if all.ended == nil || len(all.ended) >= maxDeliveries {
		all.prevEnded = all.ended
		all.ended = map[trace.SpanID]struct{}{}
	}
	all.ended[id] = struct{}{}
	d.timer.Stop()
	d.span.SetAttributes(attribute.Int("statuswire.receivers", d.receivers))
	d.span.End(trace.WithTimestamp(d.last))
}

func (t *Tracer) endDeliveries() {
	t.deliveries.mu.Lock()
	open := slices.Collect(maps.Keys(t.deliveries.open))
	t.deliveries.mu.Unlock()
	for _, id := range open {
		t.endDelivery(id)
	}
}
