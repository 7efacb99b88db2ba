//go:build e2e

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// driveGoWorker is the workerDriver of package broadcaster over NATS.
func driveGoWorker(t *testing.T, proxy *requestProxy, replies chan<- workerReply) func(workerCommand) {
	proxied := &statuswire{DataDir: proxy.server.Load().DataDir, NATS: proxy.listenNATS(t)}
	nc := connectAs(t, proxied, "service", nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond))
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{Timeout: time.Minute})
	testkit.Must(t, err)
	return startGoWorker(t, replies, func(workerCommand) (*broadcaster.Publisher, error) { return publisher, nil })
}

func driveGoHTTPWorker(t *testing.T, proxy *requestProxy, replies chan<- workerReply) func(workerCommand) {
	url := proxy.listenHTTP(t)
	return startGoWorker(t, replies, func(start workerCommand) (*broadcaster.Publisher, error) {
		return broadcaster.ConnectWith(url, start.Token, broadcaster.PublisherOptions{Timeout: time.Minute})
	})
}

func startGoWorker(t *testing.T, replies chan<- workerReply, connect func(start workerCommand) (*broadcaster.Publisher, error)) func(workerCommand) {
	commands := make(chan workerCommand, maxQueuedCommands)
	t.Cleanup(func() { close(commands) })
	go func() {
		replies <- workerReply{Error: goWorkerError(runGoWorker(t.Context(), connect, commands, replies))}
	}()
	return func(c workerCommand) { commands <- c }
}

func runGoWorker(ctx context.Context, connect func(workerCommand) (*broadcaster.Publisher, error), commands <-chan workerCommand, replies chan<- workerReply) error {
	c := <-commands
	publisher, err := connect(c)
	if err != nil {
		return err
	}
	timeout, _ := time.ParseDuration(c.Timeout) // empty gives the default
	run, err := publisher.StartRun(ctx, "c1", c.Run, broadcaster.RunOptions{Attempt: c.Attempt, Resume: c.Resume, IfExists: c.IfExists, Timeout: timeout, BufferBytes: c.BufferBytes})
	if err != nil {
		return err
	}
	for ; c.Op != "end"; c = <-commands {
		switch c.Op {
		case "release":
			return run.Detach(ctx)
		case "cleanup":
			replies <- workerReply{}
		}
		var value string
		if value, err = performGoCommand(run, c); err != nil {
			break
		}
		replies <- workerReply{Value: value}
	}
	return cmp.Or(err, run.End(run.Context(), nil, err))
}

func performGoCommand(run *broadcaster.Run, c workerCommand) (value string, err error) {
	switch ctx := run.Context(); c.Op {
	case "start":
		value = fmt.Sprint(run.Attempt())
	case "resumed":
		value = fmt.Sprint(run.Resumed())
	case "write":
		_, err = io.WriteString(run.BufferedPart("answer"), c.Text)
	case "flush":
		err = run.Flush(ctx)
	case "publish":
		_, err = run.Publish(ctx, status.Message{Category: "progress", Text: c.Text})
	case "ask":
		answer, err := run.Ask(ctx, c.Text, "yes", "no")
		return answer.Text(), err
	case "wait":
		<-ctx.Done()
		err = context.Cause(ctx)
	case "commit":
		err = run.PointOfNoReturn(ctx)
	case "cleanup":
		<-ctx.Done()
		fallthrough
	default:
		err = errors.New("job_failed")
	}
	return value, err
}

func goWorkerError(err error) string {
	if err == nil {
		return ""
	}
	for code, target := range map[string]error{
		"cancelled": broadcaster.ErrRunCancelled, "done": broadcaster.ErrRunDone, "stale_attempt": status.ErrWrongAttempt,
		"attempt_taken": status.ErrAttemptTaken, "run_limit": status.ErrRunLimit, "run_not_found": status.ErrRunNotFound,
	} {
		if errors.Is(err, target) {
			return code
		}
	}
	if errors.Is(err, status.ErrRunEnded) { // the error for "done" matches it too
		return "run_ended"
	}
	return err.Error()
}
