package demo

import (
	"fmt"
	"math/rand/v2"

	"github.com/statuswire/statuswire/status"
)

// Question is what the agent asks when its draft is complete.
const Question = "Send this reply and refund 12 euros?"

// Order is the number of a late order. In the story, an agent drafts a reply to its customer,
// and tracks the parcel while it waits for approval.
type Order int

// NewOrder returns a random order, so that consecutive runs can be told apart.
func NewOrder() Order { return Order(1000 + rand.IntN(9000)) }

// Title returns the title of the order's run.
func (o Order) Title() string { return fmt.Sprintf("Late order %d", o) }

// Step is one step of the draft: what the agent reports, and the text that it then writes.
type Step struct {
	Statuses []status.Message
	Progress status.Message
	Text     string
}

// Steps returns the steps of the draft.
func (o Order) Steps() []Step {
	steps := []Step{{
		Statuses: []status.Message{
			message("info", "A customer asks: where is my order %d?", o),
			message("engine", "Planning the reply"),
			message("tool", "Order %d was due two days ago", o),
		},
		Progress: message("progress", "Writing the apology"),
		Text:     fmt.Sprintf("Dear customer,\n\nWe are sorry that order %d has not arrived yet. ", o),
	}, {
		Statuses: []status.Message{
			{Category: "error", Text: "The carrier did not respond: retrying", Priority: status.PriorityHigh},
			message("tool", "The carrier will deliver order %d tomorrow", o),
		},
		Progress: message("progress", "Explaining the delay"),
		Text:     "The carrier held the parcel for two days, and will deliver it tomorrow before noon. ",
	}, {
		Statuses: []status.Message{message("tool", "The refund policy covers the shipping costs")},
		Progress: message("progress", "Offering a refund"),
		Text:     "We would like to refund the shipping costs of 12 euros. ",
	}, {
		Statuses: []status.Message{message("engine", "A refund needs approval")},
		Progress: message("progress", "Finishing the draft"),
		Text:     "You do not need to do anything.\n\nYour support team",
	}}
	for i := range steps {
		steps[i].Progress.Metadata = fmt.Appendf(nil, `{"step":%d,"total_steps":%d}`, i+1, len(steps))
	}
	return steps
}

// Tracking returns the nth status, from 0, that the agent publishes while it waits.
func (o Order) Tracking(n int) status.Message {
	cycle := []status.Message{
		message("tool", "Tracking the parcel of order %d", o),
		message("info", "Order %d is %d km from the customer", o, max(240-n, 1)),
		message("engine", "The draft is still accurate, and waits for your approval"),
	}
	return cycle[n%len(cycle)]
}

func message(category status.Category, format string, args ...any) status.Message {
	return status.Message{Category: category, Text: fmt.Sprintf(format, args...)}
}
