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
func (s *Source) listen(sub *nats.Subscription, to directory.Heard) {
	defer func() { _ = sub.Unsubscribe() }() // it ends with the connection in any case
	e := ear{to: to, opts: s.opts, connection: s.opts.Conn.Stats().Reconnects, silent: time.Now().Add(s.opts.Silence)}
	for {
		ctx, cancel := context.WithDeadline(s.tasks.Context(), e.silent)
		m, err := sub.NextMsgWithContext(ctx)
		cancel()
		switch {
		case s.tasks.Context().Err() != nil:
			return
		case errors.Is(err, context.DeadlineExceeded):
			e.silence()
		case errors.Is(err, nats.ErrSlowConsumer): // some were dropped
			to.Changed(directory.Change{})
		case err != nil:
			s.opts.Logger.Error("stopped receiving directory change notifications", "error", err)
			to.Hearing(false)
			return
		default:
			e.hear(m)
		}
	}
}

// remindEvery is how often it is said again that nobody tells of changes.
const remindEvery = 24 * time.Hour

// ear knows whether somebody is there who tells of changes.
type ear struct {
	to         directory.Heard
	opts       Options
	hearing    bool
	silent     time.Time // when it is, if nothing comes before
	connection uint64    // how often it has been made anew
}

// hear takes one message.
func (e *ear) hear(m *nats.Msg) {
	if now := e.opts.Conn.Stats().Reconnects; now != e.connection {
		e.connection = now
		e.to.Changed(directory.Change{}) // whatever was missed between the two connections
	}
	if len(m.Data) > 0 {
		c, err := wire.ParseChange(m.Data)
		if err != nil {
			e.opts.Logger.Warn("invalid directory change notification; rechecking all access", "subject", m.Subject, "error", err)
		}
		e.to.Changed(c)
		return
	}
	e.silent = time.Now().Add(e.opts.Silence)
	if !e.hearing {
		e.hearing = true
		e.to.Hearing(true)
		e.to.Changed(directory.Change{}) // whatever was missed before
		e.opts.Logger.Info("receiving directory change notifications", "subject", m.Subject)
	}
}

// silence is for when nobody has said for long that changes are told.
func (e *ear) silence() {
	e.silent = time.Now().Add(remindEvery)
	e.hearing = false
	e.to.Hearing(false)
	e.opts.Logger.Warn("no directory heartbeat received; replies are cached for seconds only, and open subscriptions end only on a change notification", "subject", e.opts.Subject+changed, "silent", e.opts.Silence)
}
