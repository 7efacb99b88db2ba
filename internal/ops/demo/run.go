package demo

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/status"
)

// every is the time from the beginning of one run to that of the next; the longest takes
// a little less.
const runInterval = 9 * time.Second

// Run has an agent's work published again and again, until ctx ends. What is said when is
// the clock's to say, and so is the id: in a cluster each node plays the same run, the
// stream keeps each status once, and it goes on whichever node ends. What a run has said
// before this one began is said at once, so that there is something to see.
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

// beat is one status of a simulated run, and the pause before it.
type step struct {
	after   time.Duration
	message status.Message
}

// agentRun is what an agent that answers a question might report: turn by turn
// the same course, some four statuses a second at its busiest.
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

// ProgressOf is the metadata from which the page draws a progress bar.
func ProgressOf(current, total int) json.RawMessage {
	b, err := json.Marshal(map[string]int{"step": current, "total_steps": total})
	if err != nil {
		panic(err) // two integers can always be encoded
	}
	return b
}
