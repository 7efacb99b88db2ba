package broadcaster_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"os"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

func ExamplePublisher_Publish() {
	nc, stop := serve() // nats.Connect("nats://127.0.0.1:4222", …) with the key in DIR/keys/service.nk
	defer stop()
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	if err != nil {
		log.Fatal(err)
	}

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
	nc, stop := serve()
	defer stop()
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	if err != nil {
		log.Fatal(err)
	}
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
	nc, stop := serve()
	defer stop()
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	if err != nil {
		log.Fatal(err)
	}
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
	nc, stop := serve()
	defer stop()
	publisher, err := broadcaster.NewPublisher(nc, broadcaster.PublisherOptions{})
	if err != nil {
		log.Fatal(err)
	}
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
			fmt.Printf("%s answered %s\n", answer.User, answer.Value)
		}
		return err
	}
	fmt.Println(run.End(context.Background(), nil, work(run.Context())))
	// Output:
	// nobody answered
	// <nil>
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

func ExampleBroadcaster_replies() {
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

// serve starts a server with the conversation c1. It returns a service connection and a
// function that stops the server.
func serve() (*nats.Conn, func()) {
	exitOnError := func(err error) {
		if err != nil {
			log.Fatal(err)
		}
	}
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "statuswire")
	exitOnError(err)
	set, err := keys.Load(dir)
	exitOnError(err)
	e, err := engine.New(engine.Options{Listen: "127.0.0.1:0", StoreDir: dir, Keys: set})
	exitOnError(err)
	exitOnError(e.Start(ctx))
	broadcasterConn, err := e.Connect(natsconf.ComponentBroadcaster)
	exitOnError(err)
	state, err := e.Connect(natsconf.ComponentRuns)
	exitOnError(err)
	service := runs.New(runs.Deps{
		Ingest: broadcasterConn, Reads: broadcasterConn, State: state, IsLeader: e.LeadsStatus, Logger: slog.New(slog.DiscardHandler),
		CheckWritable: func() error { return nil }, Disruption: func() (bool, time.Time) { return false, time.Time{} }, Audit: func(audit.Event) {},
		Authorize:  func(context.Context, status.ConversationID, runs.Sender) *status.Error { return nil },
		MayPublish: func(string, status.ConversationID, status.Category, status.Category) bool { return true },
		ReaderOf:   func(*nats.Msg) string { return "service" },
	}, runs.Options{})
	exitOnError(service.Start(ctx))
	b, err := broadcaster.New(broadcasterConn, e.Node(), &fakeDirectory{conversations: map[status.ConversationID]directory.Conversation{"c1": {ID: "c1", Owner: "ann"}}}, broadcaster.Options{Runs: service})
	exitOnError(err)
	exitOnError(b.Start(ctx))
	public, err := set.Service.PublicKey()
	exitOnError(err)
	nc, err := nats.Connect(e.ClientURL(), nats.Nkey(public, set.Service.Sign))
	exitOnError(err)
	return nc, func() {
		nc.Close()
		exitOnError(b.Stop(ctx))
		exitOnError(service.Stop(ctx))
		exitOnError(e.Stop(ctx))
		exitOnError(os.RemoveAll(dir))
	}
}
