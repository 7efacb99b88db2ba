package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// runInterval is the time between the starts of two runs. The longest run is slightly shorter.
const runInterval = 9 * time.Second

// Run publishes simulated agent runs until ctx ends. Timing and IDs derive from the clock, so
// all nodes of a cluster publish the same run, the stream stores each status once, and the demo
// survives the loss of any node. Statuses of the current run that are already due are published
// immediately, so that the page is not empty.
func Run(ctx context.Context, publish func(context.Context, status.Message)) {
	for runNumber := time.Now().UnixNano() / int64(runInterval); ; runNumber++ {
		at := time.Unix(0, runNumber*int64(runInterval))
		for i, b := range agentRun(int(runNumber % 1000)) {
			at = at.Add(b.after)
			if !pause.For(ctx.Done(), time.Until(at)) {
				return
			}
			b.message.ID = fmt.Sprintf("run-%d-%d", runNumber, i)
			publish(ctx, b.message)
		}
	}
}

// step is one status of a simulated run and the delay before it.
type step struct {
	after   time.Duration
	message status.Message
}

// agentRun returns the statuses of an agent that answers a question. Every run follows the same
// outline, with at most about four statuses per second.
func agentRun(runNumber int) []step {
	questions := [...]string{
		"Which of our regions had the most failed payments last week?",
		"Summarise the open incidents for the morning meeting",
		"Draft a reply to the customer about the delayed order",
	}
	question := questions[runNumber%len(questions)]
	run := []step{
		newStep(900*time.Millisecond, "info", "Question received: "+question),
		newStep(300*time.Millisecond, "engine", "Planning the work"),
		newStep(700*time.Millisecond, "workflow", "Plan ready: search, read, compare, write"),
		newStep(300*time.Millisecond, "tool", "Searching the knowledge base"),
	}
	const documents = 8
	for i := 1; i <= documents; i++ {
		b := newStep(350*time.Millisecond, "progress", fmt.Sprintf("Reading document %d of %d", i, documents))
		b.message.Metadata = ProgressOf(i, documents)
		run = append(run, b)
	}
	if runNumber%3 == 0 {
		failed := newStep(400*time.Millisecond, "error", "The metrics service did not answer: trying once more")
		failed.message.Priority = status.PriorityHigh
		run = append(run, failed, newStep(900*time.Millisecond, "tool", "The metrics service answered at the second try"))
	}
	return append(run,
		newStep(600*time.Millisecond, "engine", "Writing the answer"),
		newStep(1200*time.Millisecond, "workflow", "Answer checked against its sources"),
		newStep(400*time.Millisecond, "info", fmt.Sprintf("Done: run %d", runNumber)),
	)
}

func newStep(after time.Duration, category status.Category, text string) step {
	return step{after: after, message: status.Message{Category: category, Text: text}}
}

// ProgressOf returns the metadata from which the page draws a progress bar.
func ProgressOf(current, total int) json.RawMessage {
	b, err := json.Marshal(map[string]int{"step": current, "total_steps": total})
	if err != nil {
		panic(err) // two integers can always be encoded
	}
	return b
}
