// This program was written against 118e086e.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/config"
	"github.com/statuswire/statuswire/status"
)

func run() {
	o := get(config.Parse("statuswire.conf", fmt.Appendf(nil, `token { secret: %q, issuer: shop, audience: web }`, secret)))
	o.Metrics = app.MetricsNone
	o.AdminHTTP = app.AdminOnHTTP
	o.Engine.ReadyTimeout = time.Minute
	server := start(o)
	publisher := server.Publisher()
	get(publisher.PutConversation(ctx, broadcaster.Conversation{ID: "c1", Owner: "alice"}))
	check(publisher.AddMember(ctx, "c1", "bob"))

	deliver(publisher)
	cancel(publisher)

	bob := get(broadcaster.SignToken(secret, "bob", broadcaster.TokenOptions{Issuer: "shop", Audience: "web"}))
	request := httptest.NewRequest("GET", "/v1/conversations/c1/runs/import", nil)
	request.Header.Set("Authorization", "Bearer "+bob)
	response := httptest.NewRecorder()
	server.Handler().ServeHTTP(response, request)
	expect("a member's request to the embedded handler", response.Code, http.StatusOK)
	check(server.Stop(ctx))
}

// deliver takes a job through a failure, an approval, a commit and a duplicate delivery.
func deliver(publisher *broadcaster.Publisher) {
	errBusy := errors.New("busy")
	var counts, commits, result int
	count := func(context.Context, *broadcaster.Job) (any, error) {
		counts++
		return 7, nil
	}
	work := func(ctx context.Context, job *broadcaster.Job) (any, error) {
		var rows int
		check(job.Step(ctx, "count", count, broadcaster.JobOptions{Result: &rows}))
		if job.Attempt() == 1 {
			return nil, errBusy
		}
		job.Progress("Rows", 1, rows)
		fmt.Fprint(job.Part("answer"), "Checked.")
		answer, err := job.AskAndRelease(ctx, broadcaster.Question{ID: "q", Text: "Import?"})
		if err != nil {
			return nil, err
		}
		expect("answer", answer.Text(), "yes")
		return rows, job.Commit(ctx, func(context.Context) error {
			commits++
			return nil
		})
	}
	retry := func(error) broadcaster.Retry { return broadcaster.Retry{Follows: true, After: time.Minute} }
	opts := broadcaster.JobOptions{Title: "Import", Result: &result, Queue: broadcaster.Queue{Retry: retry}}
	stored := func() status.Run { return get(publisher.GetRun(ctx, "c1", "import")) }

	expect("the work's error", errors.Is(publisher.Job(ctx, "c1", "import", work, opts), errBusy), true)
	expect("queued for its retry", stored().Queued, true)
	check(publisher.Job(ctx, "c1", "import", work, opts))
	expect("state after the question", stored().State, status.RunWaiting)
	for question := range stored().Questions {
		get(publisher.AnswerRun(ctx, "c1", "import", broadcaster.UserAnswer{Question: question, User: "bob", Value: "yes"}))
	}
	for range 2 {
		check(publisher.Job(ctx, "c1", "import", work, opts))
	}
	expect("counts, commits, result and retries", [4]int{counts, commits, result, stored().Retries}, [4]int{1, 1, 7, 1})
	expect("text", stored().Parts["answer"], "Checked.")
}

func cancel(publisher *broadcaster.Publisher) {
	check(publisher.Job(ctx, "c1", "export", func(working context.Context, _ *broadcaster.Job) (any, error) {
		get(publisher.CancelRun(ctx, "c1", "export", "alice"))
		<-working.Done()
		return nil, working.Err()
	}))
	expect("state", get(publisher.GetRun(ctx, "c1", "export")).State, status.RunCancelled)
}
