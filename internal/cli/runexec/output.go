package runexec

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

const (
	outputPart = "output"
	// deltaBytes limits a delta's text as JSON, and leaves room for the status's other fields.
	deltaBytes = 60_000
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
		encodedBytes, err := r.sendUpdate(ctx, u, attempt)
		if err != nil && !(errors.Is(err, status.ErrRunLimit) && w.rejected(u)) {
			return err
		}
		pause.Wake(r.progressed)
		if err != nil {
			continue
		}
		delay := w.stored(u, encodedBytes)
		r.setState(func(s *state) {
			s.sent = w.end
			s.cut = w.isCut()
		})
		select {
		case <-time.After(delay):
		case <-r.sendNow:
		case <-r.exited:
		case <-ctx.Done():
		}
	}
}

// sendUpdate waits for each delta before it sends the next, because an election can reorder the
// statuses of one request.
func (r *reporter) sendUpdate(ctx context.Context, u update, attempt status.Attempt) (encodedBytes int, err error) {
	replace := u.replace
	for rest := u.text; rest != ""; replace = false {
		text := firstDelta(rest)
		s := apiclient.Status{
			Message: status.Message{Category: r.job.Category, Text: text},
			Run:     r.job.Start.Run, Attempt: attempt, Append: outputPart, Replace: replace,
		}
		delta, err := apiclient.Prepare(r.client.Conversation, s)
		if err == nil {
			delta.Began = r.client.Began
			_, err = r.client.OnFailure(r.warnOfOutage).Publish(ctx, delta)
		}
		if err != nil {
			return 0, err
		}
		r.sentBytes.Add(s)
		pause.Wake(r.progressed)
		rest = rest[len(text):]
		encodedBytes += len(delta.Data) + len(delta.ID)
	}
	return encodedBytes, nil
}

// firstDelta returns a beginning of text that fits into one status.
func firstDelta(text string) string {
	for size := deltaBytes; ; {
		text = shorten.Text(text, size)
		encoded, _ := strictjson.Encode(text) // a string always encodes
		if len(encoded) <= deltaBytes {
			return text
		}
		size = int(int64(len(text)) * deltaBytes / int64(len(encoded)))
	}
}
