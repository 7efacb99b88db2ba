package broadcaster

import (
	"context"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/internal/worker/apiclient"
)

// LogHandler returns a handler that writes records to the run's part "log", in the format of
// slog.TextHandler. Everyone who may see the conversation can read them. opts may be nil. To keep
// your own log too, combine the handlers with slog.NewMultiHandler.
//
// Logging neither waits nor fails the run. Beyond 1 MiB, or if the server cannot take them, lines
// are left out, and the part says where. End and Detach then add the last lines. Records after
// those calls are dropped. The log shares the server's limit runs.text with the other parts.
func (r *Run) LogHandler(opts *slog.HandlerOptions) slog.Handler {
	return slog.NewTextHandler(r.log, opts)
}

func (r *Run) report(ctx context.Context, s apiclient.Status) error {
	_, err := r.publish(ctx, s)
	return err
}

func (r *Run) storedBytes(ctx context.Context, part string) int {
	if !r.resumed && r.attempt != 0 {
		return 0
	}
	return r.publisher.storedBytes(ctx, r.conversation, r.began, r.id, part)
}

func (r *Run) logger() *slog.Logger {
	return runLogger(r.conversation, r.id, r.lifetimeCtx.Err() != nil)
}

// flushReports waits for the progress and the log so far. They may take only half of the caller's
// time, and their failure is no error.
func (r *Run) flushReports(ctx context.Context) {
	if r.progress.isIdle() && r.log.isIdle() {
		return
	}
	ctx, cancel := r.halfOfTime(ctx)
	defer cancel()
	r.progress.flush(ctx)
	r.log.flush(ctx)
}

// finishReports is the last flushReports.
func (r *Run) finishReports(ctx context.Context) {
	r.flushReports(ctx)
	r.progress.close()
	r.log.close()
	ctx, cancel := r.halfOfTime(ctx)
	defer cancel()
	r.log.finish(ctx)
}

// halfOfTime returns the context for a request that must leave time for a more important one.
func (r *Run) halfOfTime(ctx context.Context) (context.Context, context.CancelFunc) {
	left := r.publisher.opts.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(deadline))
	}
	return context.WithTimeout(ctx, left/2)
}
