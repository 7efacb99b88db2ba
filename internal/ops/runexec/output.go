package runexec

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/ops/apiclient"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const (
	outputPart = "output"
	// deltaBytes fits into a status even if every byte is escaped.
	deltaBytes = 10 << 10
	// backlogTimeout is how long after the command's exit a slow server still gets all output.
	backlogTimeout = 10 * time.Second
)

// sendOutput keeps the part up to date. It returns nil once the command has exited and the end of
// its output is stored.
func (r *reporter) sendOutput(ctx context.Context, attempt status.Attempt) error {
	w := window{output: r.output, maxBytes: finalWindowBytes}
	for {
		final := r.hasExited()
		if final && time.Since(r.exitedAt) > backlogTimeout {
			w.hurry()
		}
		u, ok := w.next(final)
		if !ok && final {
			return nil
		}
		if !ok {
			select {
			case <-r.output.written:
			case <-r.exited:
			case <-ctx.Done():
				return ctx.Err()
			}
			continue
		}
		key := rand.Text()
		deltas := r.deltas(u, key, attempt)
		err := apiclient.Retry(ctx, r.warnOfOutage, func() error { return r.client.Publish(ctx, key, deltas) })
		if err != nil && !(errors.Is(err, status.ErrRunLimit) && w.rejected(u)) {
			return err
		}
		pause.Wake(r.progressed)
		if err != nil {
			continue
		}
		encoded, _ := strictjson.Encode(deltas) // Publish has encoded them
		delay := w.stored(u, len(encoded))
		r.setState(func(s *state) { s.sent, s.cut = w.end, w.isCut() })
		select {
		case <-time.After(delay):
		case <-r.sendNow:
		case <-r.exited:
		case <-ctx.Done():
		}
	}
}

// deltas splits an update into statuses. The run recognizes their ids after an outage of any length.
func (r *reporter) deltas(u update, key string, attempt status.Attempt) (all []apiclient.Status) {
	for rest := u.text; rest != ""; {
		text := shorten.Text(rest, deltaBytes)
		all = append(all, apiclient.Status{
			Message: status.Message{Category: r.job.Category, Text: text, ID: fmt.Sprintf("%s-%d", key, len(all))},
			Run:     r.job.ID, Attempt: attempt, Append: outputPart, Replace: u.replace && all == nil,
		})
		rest = rest[len(text):]
	}
	return all
}
