package loglimit

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/statuswire/statuswire/internal/platform/options"
)

// Handler is a slog.Handler that rate-limits records and truncates their values. It counts
// suppressed records and logs periodic summaries. It is safe for concurrent use.
type Handler struct {
	next      slog.Handler
	limiter   *lineLimiter // shared by all handlers derived from one New
	from      netip.Addr   // client address set through WithAttrs
	unlimited bool
}

// New returns a Handler that wraps next. Call Close when done.
func New(next slog.Handler, opts Options) *Handler {
	return &Handler{next: next, limiter: newLineLimiter(next, options.FillNonPositive(opts, DefaultOptions()))}
}

// Close logs the pending summaries. Later records are still rate-limited, but no longer
// summarized.
func (h *Handler) Close() { h.limiter.close() }

// Omitted returns the number of lines suppressed since New.
func (h *Handler) Omitted() uint64 { return h.limiter.total() }

// Always returns a logger that is not rate-limited, for operator actions and one-time events.
// Values are still truncated.
func Always(l *slog.Logger) *slog.Logger {
	h, ok := l.Handler().(*Handler)
	if !ok {
		return l
	}
	unlimited := *h
	unlimited.unlimited = true
	return slog.New(&unlimited)
}

// Enabled implements slog.Handler.
func (h *Handler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.next.Enabled(ctx, level)
}

// Handle passes the record to the next handler, or counts it as suppressed.
func (h *Handler) Handle(ctx context.Context, r slog.Record) error {
	if !h.unlimited && !h.limiter.allow(h.classify(ctx, r)) {
		return nil
	}
	bounded := slog.NewRecord(r.Time, r.Level, truncate(r.Message, h.limiter.opts.MaxTextBytes), r.PC)
	r.Attrs(func(a slog.Attr) bool {
		bounded.AddAttrs(h.truncateAttr(a))
		return true
	})
	return h.next.Handle(ctx, bounded)
}

// classify returns the record's group and, if known, the client address that caused it.
func (h *Handler) classify(ctx context.Context, r slog.Record) (group, netip.Addr) {
	k := group{r.Level, r.Message}
	from := h.from
	if s, ok := ctx.Value(sourceKey{}).(source); ok {
		k.text = s.group
		from = s.from
	}
	r.Attrs(func(a slog.Attr) bool {
		if addr, ok := addressOf(a.Value); ok {
			from = addr
		}
		return !from.IsValid()
	})
	return k, from
}

func addressOf(v slog.Value) (netip.Addr, bool) {
	if v.Kind() != slog.KindAny {
		return netip.Addr{}, false
	}
	switch a := v.Any().(type) {
	case netip.Addr:
		return a, a.IsValid()
	case netip.AddrPort:
		return a.Addr(), a.IsValid()
	}
	return netip.Addr{}, false
}

// WithAttrs implements slog.Handler.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	clone := *h
	bounded := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		if addr, ok := addressOf(a.Value); ok {
			clone.from = addr
		}
		bounded[i] = h.truncateAttr(a)
	}
	clone.next = h.next.WithAttrs(bounded)
	return &clone
}

// WithGroup implements slog.Handler.
func (h *Handler) WithGroup(name string) slog.Handler {
	clone := *h
	clone.next = h.next.WithGroup(name)
	return &clone
}

// stackKey is the attribute key for stack traces, which have a higher size limit.
const stackKey = "stack"

// truncateAttr truncates the text in an attribute. Numbers and times are unchanged.
func (h *Handler) truncateAttr(a slog.Attr) slog.Attr {
	maxBytes := h.limiter.opts.MaxValueBytes
	if a.Key == stackKey {
		maxBytes = h.limiter.opts.MaxStackBytes
	}
	switch v := a.Value.Resolve(); v.Kind() {
	case slog.KindString:
		a.Value = slog.StringValue(truncate(v.String(), maxBytes))
	case slog.KindAny:
		if v.Any() != nil { // keep a nil error as nil
			a.Value = slog.StringValue(truncate(fmt.Sprintf("%+v", v.Any()), maxBytes))
		}
	case slog.KindGroup:
		members := v.Group()
		bounded := make([]slog.Attr, len(members))
		for i, m := range members {
			bounded[i] = h.truncateAttr(m)
		}
		a.Value = slog.GroupValue(bounded...)
	default:
		a.Value = v
	}
	return a
}
