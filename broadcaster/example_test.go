package broadcaster_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

// A job that reports its progress, keeps a log, and stops when a user cancels it.
func Example() {
	publisher, stop := connect() // broadcaster.Connect, with a server for this example
	defer stop()
	ctx := context.Background()

	export := func(ctx context.Context, job *broadcaster.Job) (any, error) {
		logger := slog.New(job.LogHandler(nil))
		tables := []string{"orders", "customers"}
		for i, table := range tables {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			logger.Info("exported", "table", table)
			job.Progress("Tables", i+1, len(tables))
		}
		return map[string]string{"url": "/exports/7.zip"}, nil
	}
	if err := publisher.Job(ctx, "c1", "export-7", export, broadcaster.JobOptions{Title: "Export"}); err != nil {
		log.Fatal(err)
	}

	stored, err := publisher.GetRun(ctx, "c1", "export-7")
	fmt.Println(stored.State, string(stored.Result), err)
	// Output: completed {"url":"/exports/7.zip"} <nil>
}

func ExampleConnect() {
	publisher, err := broadcaster.Connect("", "") // STATUSWIRE_URL and STATUSWIRE_TOKEN
	if err != nil {
		log.Fatal(err)
	}
	if _, err := publisher.Publish(context.Background(), "c1", status.Message{Category: "info", Text: "Hello"}); err != nil {
		log.Fatal(err)
	}
}

func ExampleNewPublisher() {
	nc, stop := serve() // nats.Connect("nats://127.0.0.1:4222", …) with the key in DIR/keys/service.nk
	defer stop()
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	if err != nil {
		log.Fatal(err)
	}
	ack, err := publisher.Publish(context.Background(), "c1", status.Message{Category: "info", Text: "Hello"})
	fmt.Println(ack.Sequence, err)
	// Output: 1 <nil>
}

func ExamplePublisher_Publish() {
	publisher, stop := connect() // broadcaster.Connect, with a server for this example
	defer stop()
	ack, err := publisher.Publish(context.Background(), "c1", status.Message{
		Category: "engine",
		Text:     "Processing query…",
		Metadata: json.RawMessage(`{"step":1,"total_steps":3}`),
	})
	fmt.Println(ack.Stream, ack.Sequence, err)

	_, err = publisher.Publish(context.Background(), "c1", status.Message{Category: "enginee", Text: "Processing query…"})
	fmt.Println(errors.Is(err, status.ErrUnknownCategory))
	fmt.Println(err)
	// Output:
	// STATUS 1 <nil>
	// true
	// publish status.c1.enginee: unknown category "enginee": conversation "c1" has engine, tool, workflow, progress, error, info (err_code 20003)
}

// A status with an explicit id is safe to publish again, even after a crash: the stream
// deduplicates ids for two minutes.
func ExamplePublisher_Publish_again() {
	publisher, stop := connect() // broadcaster.Connect, with a server for this example
	defer stop()
	done := status.Message{Category: "progress", Text: "Done", ID: "job-7/done"}
	for range 2 {
		ack, err := publisher.Publish(context.Background(), "c1", done)
		fmt.Println(ack.Sequence, ack.Duplicate, err)
	}
	// Output:
	// 1 false <nil>
	// 1 true <nil>
}

func ExamplePublisher_PublishBatch() {
	publisher, stop := connect() // broadcaster.Connect, with a server for this example
	defer stop()
	results, err := publisher.PublishBatch(context.Background(), []broadcaster.Outgoing{
		{Conversation: "c1", Message: status.Message{Category: "tool", Text: "Searching"}},
		{Conversation: "c1", Message: status.Message{Category: "tool"}},
		{Conversation: "c1", Message: status.Message{Category: "tool", Text: "Found 12 documents"}},
	})
	for _, r := range results {
		fmt.Println(r.Ack.Sequence, r.Err)
	}
	fmt.Println(err)
	// Output:
	// 1 <nil>
	// 0 text is empty: put what happened into "text" (err_code 20011)
	// 2 <nil>
	// 1 of 3 statuses were not stored, first error: text is empty: put what happened into "text" (err_code 20011)
}

func ExamplePublisher_StartRun() {
	publisher, stop := connect() // broadcaster.Connect, with a server for this example
	defer stop()
	run, err := publisher.StartRun(context.Background(), "c1", "report-7", broadcaster.RunOptions{Title: "Weekly report"})
	if err != nil {
		log.Fatal(err)
	}

	work := func(ctx context.Context) error { // ctx ends when a user cancels
		if _, err := fmt.Fprintf(run.Part("answer"), "Sales rose by %d%%.", 4); err != nil {
			return err
		}
		answer, err := run.AskQuestion(ctx, broadcaster.Question{Text: "Send it?", Options: []string{"Yes", "No"}, Timeout: 100 * time.Millisecond})
		switch {
		case errors.Is(err, status.ErrQuestionClosed):
			fmt.Println("nobody answered")
			return nil
		case err == nil:
			fmt.Printf("%s answered %s\n", answer.User, answer.Text())
		}
		return err
	}
	fmt.Println(run.End(context.Background(), nil, work(run.Context())))
	// Output:
	// nobody answered
	// <nil>
}

// A cancel of the job reaches its step, unless the step has passed its point of no return.
func ExampleRun_StartStep() {
	publisher, stop := connect() // broadcaster.Connect, with a server for this example
	defer stop()
	job, err := publisher.StartRun(context.Background(), "c1", "import-7", broadcaster.RunOptions{Attempt: status.NextAttempt})
	if errors.Is(err, broadcaster.ErrRunDone) {
		return // it is completed or cancelled
	} else if err != nil {
		log.Fatal(err)
	}

	commit := func(ctx context.Context) error {
		step, err := job.StartStep(ctx, "import-7.commit", broadcaster.RunOptions{Attempt: status.NextAttempt})
		if err != nil {
			return err
		}
		err = step.PointOfNoReturn(step.Context())
		if err == nil {
			fmt.Println("committed") // with step.Context(), which no cancel ends any more
		}
		return errors.Join(err, step.End(ctx, nil, err))
	}
	fmt.Println(job.End(context.Background(), nil, commit(job.Context())))
	// Output:
	// committed
	// <nil>
}

func ExamplePublisher_PutConversation() {
	publisher, stop := connect() // broadcaster.Connect, with a server for this example
	defer stop()
	c, err := publisher.PutConversation(context.Background(), broadcaster.Conversation{
		ID: "order-42", Title: "Order 42", Owner: "ann", Members: []status.UserID{"bob"},
	})
	fmt.Println(c.ID, c.Owner, c.Members, err)
	// Output: order-42 ann [bob] <nil>
}

func ExampleSignToken() {
	http.HandleFunc("GET /statuswire-token", func(w http.ResponseWriter, r *http.Request) {
		user := status.UserID("ann") // from your application's session
		token, err := broadcaster.SignToken(os.Getenv("TOKEN_SECRET"), user, broadcaster.TokenOptions{ExpiresIn: 15 * time.Minute})
		if err != nil {
			http.Error(w, "no token", http.StatusInternalServerError)
			return
		}
		w.Header().Set("Cache-Control", "no-store")
		fmt.Fprint(w, token)
	})
}

func ExampleVerifyWebhook() {
	http.HandleFunc("POST /statuswire-events", func(w http.ResponseWriter, r *http.Request) {
		event, err := broadcaster.VerifyWebhook(os.Getenv("WEBHOOK_SECRET"), r)
		if err != nil {
			http.Error(w, "not verified", http.StatusUnauthorized)
			return
		}
		if event.Type == "run.answered" {
			fmt.Println("enqueue the job again:", event.Conversation, event.Run)
		}
	})
}

// Any NATS client can publish statuses. The reply is JetStream's acknowledgement.
func Example_withoutPublisher() {
	nc, stop := serve()
	defer stop()
	js, err := nc.JetStream()
	if err != nil {
		log.Fatal(err)
	}
	ack, err := js.Publish("status.c1.info", []byte(`{"text":"hi"}`))
	fmt.Println(ack.Stream, ack.Sequence, err)
	_, err = js.Publish("status.c1.info", []byte(`{"text":7}`))
	fmt.Println(err)
	// Output:
	// STATUS 1 <nil>
	// nats: text is a number: make it a string
}

func Example_replies() {
	nc, stop := serve()
	defer stop()
	for _, payload := range []string{`{"text":"hi"}`, `{"text":7}`, `hi`} {
		answer, err := nc.Request("status.c1.info", []byte(payload), nats.DefaultTimeout)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", answer.Data)
	}
	// Output:
	// {"stream":"STATUS","seq":1}
	// {"error":{"code":400,"err_code":20012,"description":"text is a number: make it a string"}}
	// {"error":{"code":400,"err_code":20007,"description":"payload is not valid JSON: 'h' at byte 0, want a value"}}
}

// A retry calls the work again, and skips the steps that are completed.
func ExamplePublisher_Job() {
	publisher, stop := connect()
	defer stop()

	work := func(ctx context.Context, job *broadcaster.Job) (any, error) {
		var rows int
		err := job.Step(ctx, "read", func(context.Context, *broadcaster.Job) (any, error) {
			fmt.Println("reading")
			return 60, nil
		}, broadcaster.JobOptions{Result: &rows})
		if err != nil {
			return nil, err
		}
		return rows, job.Commit(ctx, func(context.Context) error {
			if job.Retries() == 0 {
				return errors.New("the database did not reply")
			}
			fmt.Println("imported", rows, "rows")
			return nil
		})
	}
	for range 2 { // a queue would do this
		if err := publisher.Job(context.Background(), "c1", "import-7", work); err != nil {
			fmt.Println(err)
		}
	}
	// Output:
	// reading
	// the database did not reply
	// imported 60 rows
}
