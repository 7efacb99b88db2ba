package agent

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/platform/pause"
)

const (
	ordersPerBatch = 200
	batchInterval  = 400 * time.Millisecond
	retryDelay     = 3 * time.Second
	// exportPause leaves time to read the logs and to download the file.
	exportPause = 45 * time.Second
)

var errStoreBusy = errors.New("the file store replied with 503")

// exportStep is a step of the export.
type exportStep struct {
	title     string
	verb      string
	failsOnce bool
}

var exportSteps = []exportStep{
	{title: "Read the orders", verb: "Read"},
	{title: "Write the file", verb: "Wrote"},
	{title: "Upload the file", verb: "Uploaded", failsOnce: true},
}

// playExport plays a job whose last step fails once, and the queue that delivers it again.
func playExport(ctx context.Context, publisher *broadcaster.Publisher) error {
	id := "export-" + nuid.Next()
	opts := broadcaster.JobOptions{Title: "Export the orders", Timeout: time.Minute, QueueTimeout: time.Minute}
	opts.Queue.Retry = func(err error) broadcaster.Retry {
		return broadcaster.Retry{Follows: errors.Is(err, errStoreBusy), After: retryDelay}
	}
	opts.OnError = func(err error) string {
		if errors.Is(err, errStoreBusy) {
			return err.Error()
		}
		return ""
	}
	for {
		err := publisher.Job(ctx, demo.JobConversation, id, export, opts)
		if !errors.Is(err, errStoreBusy) || !pause.For(ctx.Done(), retryDelay) {
			return err
		}
	}
}

func export(ctx context.Context, job *broadcaster.Job) (any, error) {
	for _, step := range exportSteps {
		if job.Retries() > 0 && !step.failsOnce {
			continue // Step would skip it too, but say so in the server's output
		}
		if err := job.Step(ctx, step.title, step.work, broadcaster.JobOptions{QueueTimeout: time.Minute}); err != nil {
			return nil, err
		}
	}
	return map[string]any{"link": map[string]string{"url": demo.ExportPath, "text": "Download orders.csv"}}, nil
}

func (s exportStep) work(ctx context.Context, step *broadcaster.Job) (any, error) {
	for done := ordersPerBatch; done <= demo.ExportedOrders; done += ordersPerBatch {
		if !pause.For(ctx.Done(), batchInterval) {
			return nil, context.Cause(ctx)
		}
		if s.failsOnce && step.Retries() == 0 && done > demo.ExportedOrders/2 {
			return nil, errStoreBusy
		}
		step.Progress("Orders", done, demo.ExportedOrders)
		fmt.Fprintf(step.Part("log"), "%s %d orders\n", s.verb, done)
	}
	return nil, nil
}
