package main

import (
	"context"
	"errors"

	"github.com/riverqueue/river"

	"example.com/exports/adapter"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

const title = "Sales report"

// exportArgs are the arguments of River's job.
type exportArgs struct {
	ID    string `json:"id"`    // of the report, and of its run
	Crash bool   `json:"crash"` // panic once, to show a retry
	// Controllers may cancel the job. After an approval, it is nil, and the run must exist.
	Controllers []status.UserID `json:"controllers"`
}

func (exportArgs) Kind() string { return "export" }

// work runs again from its top after a failure and after the approval. Completed steps are skipped.
func (a *app) work(ctx context.Context, task *river.Job[exportArgs]) error {
	id := task.Args.ID
	options := broadcaster.JobOptions{
		Title:       title,
		Controllers: task.Args.Controllers,
		IfExists:    task.Args.Controllers == nil,
		Queue:       adapter.River(ctx, task.JobRow),
	}
	return a.publisher.Job(ctx, conversation, id, func(ctx context.Context, job *broadcaster.Job) (any, error) {
		err := job.Step(ctx, "Add up the orders", func(ctx context.Context, step *broadcaster.Job) (any, error) {
			return nil, a.addUpOrders(ctx, id, step.Progress)
		})
		if err != nil {
			return nil, err
		}
		err = job.Step(ctx, "Write the file", func(ctx context.Context, _ *broadcaster.Job) (any, error) {
			if task.Args.Crash && task.Attempt == 1 {
				panic("simulated crash")
			}
			return nil, a.writeDraft(ctx, id)
		})
		if err != nil {
			return nil, err
		}
		approval := broadcaster.Question{Text: "Publish the report?", Options: []string{"yes", "no"}, Approvers: []status.UserID{"bob"}}
		switch answer, err := job.AskAndRelease(ctx, approval); {
		case errors.Is(err, status.ErrQuestionClosed): // nobody has answered in time
			return nil, river.JobCancel(err)
		case err != nil:
			return nil, err
		case answer.Text() != "yes":
			return "rejected", nil
		}
		link := map[string]string{"url": "exports/" + id + "/report.csv", "text": "Download the report"}
		return map[string]any{"link": link}, job.Commit(ctx, func(ctx context.Context) error { return a.publish(ctx, id) })
	}, options)
}
