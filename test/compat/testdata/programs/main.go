// This program embeds the server, consumes a job and serves the handlers of package broadcaster.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

const secret = "a secret of at least thirty-two bytes"

var (
	ctx     context.Context
	dataDir = os.Args[1]
)

func main() {
	var cancel context.CancelFunc
	ctx, cancel = context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	opts := app.Options{DataDir: dataDir, NoPorts: true}
	opts.Token.Issuers = []app.Issuer{{Algorithms: []app.Algorithm{"HS256"}, Secret: []byte(secret)}}
	opts.Gateway.Limits.Connections.Value = 5000
	opts.Engine.Listen = "127.0.0.1:0"
	opts.AdminHTTP = app.AdminOnHTTP
	opts.Metrics = app.MetricsOnHTTP
	server := get(app.New(opts))
	check(server.Start(ctx))
	publisher := server.Publisher()
	get(publisher.PutConversation(ctx, broadcaster.Conversation{ID: "c1", Owner: "alice"}))

	consume(publisher)
	skip(publisher)
	serveHandlers(server)
	check(server.Stop(ctx))
	fmt.Println("ok")
}

// consume takes a job from JetStream through a failure and a streamed answer.
func consume(publisher *broadcaster.Publisher) {
	queue := get(natsserver.NewServer(&natsserver.Options{DontListen: true, NoSigs: true, JetStream: true, StoreDir: filepath.Join(dataDir, "queue")}))
	queue.Start()
	defer queue.Shutdown()
	expect("the queue is ready", queue.ReadyForConnections(time.Minute), true)
	nc := get(nats.Connect("", nats.InProcessServer(queue), nats.Timeout(time.Minute)))
	defer nc.Close()
	js := get(jetstream.New(nc))
	stream := get(js.CreateStream(ctx, jetstream.StreamConfig{Name: "jobs"}))
	consumer := get(stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "worker", MaxDeliver: 3}))
	get(js.Publish(ctx, "jobs", []byte("export")))

	work := func(_ context.Context, job *broadcaster.Job) (any, error) {
		expect("id", job.ID(), "export")
		if job.Attempt() == 1 {
			return nil, errors.New("busy")
		}
		return job.Stream("answer", func(yield func(string, error) bool) {
			_ = yield("Ex", nil) && yield("ported.", nil)
		})
	}
	consuming, stop := context.WithCancel(ctx)
	defer stop()
	var outcome broadcaster.Outcome
	check(publisher.ConsumeJobs(consuming, consumer, func(ctx context.Context, d *broadcaster.Delivery) error {
		err := d.Job(ctx, "c1", string(d.Data), work, broadcaster.JobOptions{Outcome: &outcome})
		if err == nil {
			stop()
		}
		return err
	}, broadcaster.ConsumeOptions{Concurrency: 1}))
	expect("outcome", outcome, broadcaster.JobCompleted)

	stored := get(publisher.GetRun(ctx, "c1", "export"))
	expect("text", stored.Parts["answer"], "Exported.")
	expect("failed attempts", len(stored.FailedAttempts), 1)
	expect("the first attempt", stored.FailedAttempts[0].State, status.RunFailed)
}

func skip(publisher *broadcaster.Publisher) {
	var outcome broadcaster.Outcome
	var result string
	check(publisher.Job(ctx, "c1", "export", func(context.Context, *broadcaster.Job) (any, error) {
		return nil, errors.New("a completed job has run again")
	}, broadcaster.JobOptions{Outcome: &outcome, Result: &result}))
	expect("outcome", outcome, broadcaster.JobSkipped)
	expect("result", result, "Exported.")
}

func serveHandlers(server *app.App) {
	serve := func(handler http.Handler, request *http.Request) *httptest.ResponseRecorder {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, request)
		return response
	}
	user := func(r *http.Request) string { return r.FormValue("user") }
	tokens := broadcaster.TokenHandler(secret, user, broadcaster.TokenOptions{})
	expect("a token for nobody", serve(tokens, httptest.NewRequest("GET", "/", nil)).Code, http.StatusUnauthorized)
	history := httptest.NewRequest("GET", "/v1/conversations/c1/history", nil)
	history.Header.Set("Authorization", "Bearer "+serve(tokens, httptest.NewRequest("GET", "/?user=alice", nil)).Body.String())
	expect("the history", serve(server.Handler(), history).Code, http.StatusOK)
	expect("the metrics", serve(server.Handler(), httptest.NewRequest("GET", "/metrics", nil)).Code, http.StatusOK)

	answers := broadcaster.AnswerHandler(secret, func(context.Context, status.ConversationID, string) error { return nil })
	expect("an unsigned webhook", serve(answers, httptest.NewRequest("POST", "/", nil)).Code, http.StatusUnauthorized)
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func get[T any](value T, err error) T {
	check(err)
	return value
}

func expect[T comparable](what string, got, want T) {
	if got != want {
		log.Panicf("%s: got %v, want %v", what, got, want)
	}
}
