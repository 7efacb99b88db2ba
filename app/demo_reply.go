package app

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
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

const (
	wordsPerDelta = 2
	deltaInterval = 200 * time.Millisecond
	// approvalTimeout is long, so that an unattended demo publishes few deltas.
	approvalTimeout = 2 * time.Minute
	runPause        = 4 * time.Second
	// endRunTimeout limits how long ending a run may delay the server's shutdown.
	endRunTimeout = time.Second
)

var errDemoStopped = errors.New("the demo server stopped")

// demoDraft is the text of the run: each step reports progress, then writes its sentence.
var demoDraft = []struct{ progress, text string }{
	{"Looking up the order", "Dear customer,\n\nWe are sorry that order 4711 has not arrived yet. "},
	{"Asking the carrier", "The carrier held the parcel for two days, and will deliver it tomorrow before noon. "},
	{"Checking the refund policy", "We would like to refund the shipping costs of 12 euros. "},
	{"Finishing the draft", "You do not need to do anything.\n\nYour support team"},
}

// playReplies plays one run after another until ctx ends. Each run streams a reply to a
// customer, reports its progress and asks for approval. A user can cancel it. Errors are passed
// to onError.
func playReplies(ctx context.Context, publisher *broadcaster.Publisher, onError func(error)) {
	for {
		if err := playReply(ctx, publisher); err != nil && ctx.Err() == nil {
			onError(err)
		}
		if !pause.For(ctx.Done(), runPause) {
			return
		}
	}
}

func playReply(ctx context.Context, publisher *broadcaster.Publisher) error {
	run, err := publisher.StartRun(ctx, demo.Conversation, "reply-"+nuid.Next(), broadcaster.RunOptions{Title: "Reply to a customer", Timeout: time.Minute})
	if err != nil {
		return err
	}
	result, cause := writeReply(run)
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), endRunTimeout)
		defer cancel()
		cause = errDemoStopped
	}
	return run.End(ctx, result, cause)
}

// writeReply does the run's work and returns its result.
func writeReply(run *broadcaster.Run) (string, error) {
	ctx := run.Context()
	for i, step := range demoDraft {
		if _, err := run.Publish(ctx, status.Message{Category: "progress", Text: step.progress, Metadata: demo.ProgressOf(i+1, len(demoDraft))}); err != nil {
			return "", err
		}
		if err := streamWords(ctx, run.Part("answer"), step.text); err != nil {
			return "", err
		}
	}
	waiting, cancel := context.WithTimeout(ctx, approvalTimeout)
	defer cancel()
	answer, err := run.Ask(waiting, "Send this reply and refund 12 euros?", "Approve", "Reject")
	switch {
	case err != nil && ctx.Err() == nil && waiting.Err() != nil:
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
