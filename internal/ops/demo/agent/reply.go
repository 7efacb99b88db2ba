package agent

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/ops/demo"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	wordsPerDelta = 2
	deltaInterval = 200 * time.Millisecond
	// approvalTimeout leaves time for a reload and a second tab.
	approvalTimeout  = time.Minute
	trackingInterval = 1500 * time.Millisecond
	runPause         = 4 * time.Second
	// endRunTimeout limits how long ending a run may delay the server's shutdown.
	endRunTimeout = time.Second
)

var errDemoStopped = errors.New("the demo server stopped")

// playReply plays a run that streams a reply to a customer, reports its progress and asks for
// approval. A user can cancel it.
func playReply(ctx context.Context, publisher *broadcaster.Publisher) error {
	order := demo.NewOrder()
	run, err := publisher.StartRun(ctx, demo.Conversation, "reply-"+nuid.Next(), broadcaster.RunOptions{Title: order.Title(), Timeout: time.Minute})
	if err != nil {
		return err
	}
	result, cause := writeReply(run, order, func(ctx context.Context, m status.Message) error {
		_, err := publisher.Publish(ctx, demo.Conversation, m)
		return err
	})
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), endRunTimeout)
		defer cancel()
		cause = errDemoStopped
	}
	return run.End(ctx, result, cause)
}

// writeReply does the run's work and returns its result.
func writeReply(run *broadcaster.Run, order demo.Order, publish func(context.Context, status.Message) error) (string, error) {
	ctx := run.Context()
	for _, step := range order.Steps() {
		for _, m := range step.Statuses {
			if err := publish(ctx, m); err != nil {
				return "", err
			}
		}
		if _, err := run.Publish(ctx, step.Progress); err != nil {
			return "", err
		}
		if err := streamWords(ctx, run.Part("answer"), step.Text); err != nil {
			return "", err
		}
	}
	var tracking lifecycle.Group
	defer tracking.Stop()
	waiting := tracking.Context()
	tracking.Go(func() {
		for i := 0; pause.For(waiting.Done(), trackingInterval); i++ {
			_ = publish(waiting, order.Tracking(i)) // the run reports a lasting failure
		}
	})
	answer, err := run.AskQuestion(ctx, broadcaster.Question{Text: demo.Question, Options: []string{"Approve", "Reject"}, Timeout: approvalTimeout})
	switch {
	case errors.Is(err, status.ErrQuestionClosed) && ctx.Err() == nil:
		return "saved as a draft", nil
	case err != nil:
		return "", err
	case string(answer.Value) == `"Approve"`:
		return "reply sent and refund issued", nil
	}
	return "draft discarded", nil
}

// streamWords writes a text a few words at a time, as a language model does.
func streamWords(ctx context.Context, part io.Writer, text string) error {
	for words := range slices.Chunk(strings.SplitAfter(text, " "), wordsPerDelta) {
		if !pause.For(ctx.Done(), deltaInterval) {
			return context.Cause(ctx)
		}
		if _, err := io.WriteString(part, strings.Join(words, "")); err != nil {
			return err
		}
	}
	return nil
}
