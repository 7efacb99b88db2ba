package natssource

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/wire"
)

// listen hears changes until Stop.
func (s *Source) listen(sub *nats.Subscription, listener directory.ChangeListener) {
	defer func() { _ = sub.Unsubscribe() }() // it ends with the connection in any case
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
		case errors.Is(err, nats.ErrSlowConsumer): // some were dropped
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

// remindEvery is how often it is said again that nobody tells of changes.
const warnInterval = 24 * time.Hour

// ear knows whether somebody is there who tells of changes.
type heartbeatMonitor struct {
	listener   directory.ChangeListener
	opts       Options
	watching   bool
	deadline   time.Time // when it is, if nothing comes before
	reconnects uint64    // how often it has been made anew
}

// hear takes one message.
func (e *heartbeatMonitor) handle(m *nats.Msg) {
	if reconnects := e.opts.Conn.Stats().Reconnects; reconnects != e.reconnects {
		e.reconnects = reconnects
		e.listener.Changed(directory.Change{}) // whatever was missed between the two connections
	}
	if len(m.Data) > 0 {
		c, err := wire.ParseChange(m.Data)
		if err != nil {
			e.opts.Logger.Warn("invalid directory change notification; rechecking all access", "subject", m.Subject, "error", err)
		}
		e.listener.Changed(c)
		return
	}
	e.deadline = time.Now().Add(e.opts.Silence)
	if !e.watching {
		e.watching = true
		e.listener.SetWatching(true)
		e.listener.Changed(directory.Change{}) // whatever was missed before
		e.opts.Logger.Info("receiving directory change notifications", "subject", m.Subject)
	}
}

// silence is for when nobody has said for long that changes are told.
func (e *heartbeatMonitor) onTimeout() {
	e.deadline = time.Now().Add(warnInterval)
	e.watching = false
	e.listener.SetWatching(false)
	e.opts.Logger.Warn("no directory heartbeat received; replies are cached for seconds only, and open subscriptions end only on a change notification", "subject", e.opts.Subject+changedSuffix, "silent", e.opts.Silence)
}
