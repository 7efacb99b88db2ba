package broadcaster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/statuswire/statuswire/internal/worker/textbuffer"
	"github.com/statuswire/statuswire/status"
)

const defaultBufferBytes = 1 << 20

// BufferedPart is like Part, but Write does not wait until the text is stored, which suits a
// model's tokens. The first text is sent at once, and later text is merged for
// RunOptions.FlushInterval. While the run has RunOptions.BufferBytes that are not stored, Write
// blocks until there is space or the run fails. Every other call that reads, changes or leaves
// the run flushes the buffer first.
//
// If text cannot be stored, nothing is sent after it: Context ends with the error as its cause,
// later calls return the error, and End does not complete the run.
func (r *Run) BufferedPart(name string) io.Writer { return bufferedWriter{r, name} }

// Flush returns once the text written to every BufferedPart so far is stored, except for an
// incomplete rune. It also waits for Progress and LogHandler, whose failures are no error.
func (r *Run) Flush(ctx context.Context) error {
	err := r.buffer.Flush(ctx)
	if err == nil {
		r.flushReports(ctx)
	}
	return err
}

// newBuffer returns the run's buffer, which sends until ctx ends.
func (r *Run) newBuffer(ctx context.Context, opts RunOptions) *textbuffer.Buffer {
	send := func(name string, text []byte) error {
		w := r.part(name)
		w.mu.Lock()
		defer w.mu.Unlock()
		_, err := w.write(ctx, text, merged)
		if err != nil {
			r.cancel(err)
		}
		return err
	}
	return textbuffer.New(send, r.schedule, cmp.Or(opts.BufferBytes, defaultBufferBytes))
}

// newSchedule returns when a run sends its merged text. Without an interval, the server sets the pace.
func (p *Publisher) newSchedule(interval time.Duration) textbuffer.Schedule {
	if interval != 0 {
		return textbuffer.Every(interval)
	}
	return p.sender.Pace.NewSchedule()
}

type bufferedWriter struct {
	run  *Run
	name string
}

func (w bufferedWriter) Write(p []byte) (int, error) {
	n, err := w.run.buffer.Write(w.run.lifetimeCtx, w.name, p)
	if errors.Is(err, textbuffer.ErrClosed) {
		err = fmt.Errorf("run %q: %w", w.run.id, cmp.Or[error](context.Cause(w.run.lifetimeCtx), status.ErrRunEnded))
	}
	return n, err
}
