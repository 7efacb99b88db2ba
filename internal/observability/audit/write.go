package audit

import (
	"context"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/platform/pause"
)

// writer stores one record. Writes with the same id are deduplicated.
type writer func(ctx context.Context, subject, id string, data []byte) error

func streamWriter(js jetstream.JetStream) writer {
	return func(ctx context.Context, subject, id string, data []byte) error {
		_, err := js.PublishMsg(ctx, &nats.Msg{Subject: subject, Data: data},
			jetstream.WithMsgID(id), jetstream.WithRetryAttempts(0))
		return err
	}
}

// deliver retries the write until it is acknowledged, and fails only when ctx is done. If an
// acknowledgement is lost, the message id prevents a duplicate within the stream's duplicate
// window. retry is called after each failed attempt.
func deliver(ctx context.Context, write writer, o Options, subject string, data []byte, retry func(attempt int, err error)) error {
	id := nuid.Next()
	backoff := pause.Backoff{First: o.RetryWait, Max: 16 * o.RetryWait}
	for attempt := 1; ; attempt++ {
		attemptCtx, cancel := context.WithTimeout(ctx, o.WriteTimeout)
		err := write(attemptCtx, subject, id, data)
		cancel()
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return err
		}
		retry(attempt, err)
		if !backoff.Wait(ctx.Done()) {
			return err
		}
	}
}

// writeOne writes an aggregated record.
func (r *Recorder) writeOne(record Record) error {
	data, err := record.encode()
	if err != nil {
		return err
	}
	return deliver(r.tasks.Context(), r.write, r.opts, record.Kind.subject(), data, func(attempt int, err error) {
		if attempt == 1 {
			r.opts.Logger.Warn("the stream AUDIT does not acknowledge writes; retrying", "error", err)
		}
		r.mu.Lock()
		r.stats.Retries++
		r.mu.Unlock()
	})
}
