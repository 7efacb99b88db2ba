package natssource

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
)

// listen receives change notifications until Stop.
func (s *Source) listen(sub *nats.Subscription, listener directory.ChangeListener) {
	defer func() { _ = sub.Unsubscribe() }() // closing the connection would end it anyway
	e := heartbeatMonitor{listener: listener, opts: s.opts, reconnects: s.opts.Conn.Stats().Reconnects, deadline: time.Now().Add(s.opts.Silence)}
	for {
		ctx, cancel := context.WithDeadline(s.tasks.Context(), e.deadline)
		m, err := sub.NextMsgWithContext(ctx)
		cancel()
		switch {
		case s.tasks.Context().Err() != nil:
			return
		case errors.Is(err, context.DeadlineExceeded):
			e.onTimeout()
		case errors.Is(err, nats.ErrSlowConsumer): // messages were dropped
			listener.Changed(directory.Change{})
		case err != nil:
			s.opts.Logger.Error("stopped receiving directory change notifications", "error", err)
			listener.SetWatching(false)
			return
		default:
			e.handle(m)
		}
	}
}

// warnInterval is how often the warning about missing heartbeats is repeated.
const warnInterval = 24 * time.Hour

// heartbeatMonitor tracks whether the service is sending change notifications.
type heartbeatMonitor struct {
	listener   directory.ChangeListener
	opts       Options
	watching   bool
	deadline   time.Time // when the next heartbeat is overdue
	reconnects uint64    // last seen reconnect count
}

// handle processes a change notification or a heartbeat.
func (h *heartbeatMonitor) handle(m *nats.Msg) {
	if reconnects := h.opts.Conn.Stats().Reconnects; reconnects != h.reconnects {
		h.reconnects = reconnects
		h.listener.Changed(directory.Change{}) // changes may have been missed while disconnected
	}
	if len(m.Data) > 0 {
		c, err := wire.ParseChange(m.Data)
		if err != nil {
			h.opts.Logger.Warn("invalid directory change notification; rechecking all access", "subject", m.Subject, "error", err)
		}
		h.listener.Changed(c)
		return
	}
	h.deadline = time.Now().Add(h.opts.Silence)
	if !h.watching {
		h.watching = true
		h.listener.SetWatching(true)
		h.listener.Changed(directory.Change{}) // earlier changes may have been missed
		h.opts.Logger.Info("receiving directory change notifications", "subject", m.Subject)
	}
}

// onTimeout is called when no heartbeat has arrived in time.
func (h *heartbeatMonitor) onTimeout() {
	h.deadline = time.Now().Add(warnInterval)
	h.watching = false
	h.listener.SetWatching(false)
	h.opts.Logger.Warn("no directory heartbeat received; replies are cached for seconds only, and open subscriptions end only on a change notification", "subject", h.opts.Subject+changedSuffix, "silent", h.opts.Silence)
}
