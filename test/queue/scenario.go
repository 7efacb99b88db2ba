//go:build ignore

// The River and JetStream worker of the job scenario, which is built in the module of examples/river.
// ../e2e/job_scenario_director_linux_test.go describes it.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"

	"example.com/exports/adapter"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

// The timeout outlasts the scenario's outages, also on a slow machine.
var publisher = must(broadcaster.ConnectWith("", "", broadcaster.PublisherOptions{Timeout: 90 * time.Second}))

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type args struct {
	ID       string
	postpone func(time.Duration) error
}

func (args) Kind() string { return "job" }

func (a args) report(point string, attempt status.Attempt) (action string) {
	reply := must(http.Get(fmt.Sprintf("%s/%s/%s/%d", os.Getenv("DIRECTOR"), a.ID, point, attempt)))
	defer reply.Body.Close()
	return string(must(io.ReadAll(reply.Body)))
}

func (a args) reach(ctx context.Context, point string, job *broadcaster.Job) error {
	switch a.report(point, job.Attempt()) {
	case "ask":
		_, err := job.AskAndRelease(ctx, broadcaster.Question{ID: "go", Text: "Go?"})
		return err
	case "crash":
		panic("boom")
	case "fail":
		return errors.New("boom")
	case "give up":
		return river.JobCancel(errors.New("boom"))
	case "postpone":
		return a.postpone(time.Second)
	case "stop":
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

func (a args) work(ctx context.Context, job *broadcaster.Job) (any, error) {
	fmt.Fprint(job.Part("answer"), "a")
	for _, point := range []string{"approval", "begin"} {
		if err := a.reach(ctx, point, job); err != nil {
			return nil, err
		}
	}
	step := func(ctx context.Context, step *broadcaster.Job) (any, error) {
		return nil, a.writeAround(ctx, "step", step, "x", "y")
	}
	if err := job.Step(ctx, "s", step); err != nil {
		return nil, err
	}
	if err := job.Commit(ctx, func(ctx context.Context) error { return a.reach(ctx, "commit", job) }); err != nil {
		return nil, err
	}
	return "ok", a.writeAround(ctx, "committed", job, "b", "c")
}

func (a args) writeAround(ctx context.Context, point string, job *broadcaster.Job, before, after string) error {
	fmt.Fprint(job.Part("answer"), before)
	if err := a.reach(ctx, point, job); err != nil {
		return err
	}
	fmt.Fprint(job.Part("answer"), after)
	return nil
}

// deliver reports the points around a job call.
func (a args) deliver(call func(timeout time.Duration) error) error {
	timeout := must(time.ParseDuration(a.report("delivered", 0)))
	outcome := "raised"
	defer func() { a.report(outcome, 0) }()
	if err := call(timeout); err != nil {
		log.Println(a.ID, err)
		return err
	}
	outcome = "returned"
	return nil
}

func deliverFromRiver(ctx context.Context, task *river.Job[args]) error {
	a := args{task.Args.ID, river.JobSnooze}
	return a.deliver(func(timeout time.Duration) error {
		return publisher.Job(ctx, "c1", a.ID, a.work, broadcaster.JobOptions{Timeout: timeout, Queue: adapter.River(ctx, task.JobRow)})
	})
}

func deliverFromJetStream(ctx context.Context, d *broadcaster.Delivery) error {
	a := args{string(d.Data), d.Postpone}
	return a.deliver(func(timeout time.Duration) error {
		return d.Job(ctx, "c1", a.ID, a.work, broadcaster.JobOptions{Timeout: timeout})
	})
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if strings.HasPrefix(os.Getenv("QUEUE_URL"), "nats:") {
		useJetStream(ctx)
	} else {
		useRiver(ctx)
	}
}

func useJetStream(ctx context.Context) {
	nc := must(nats.Connect(os.Getenv("QUEUE_URL"), nats.Timeout(time.Minute)))
	js := must(jetstream.New(nc, jetstream.WithDefaultTimeout(time.Minute)))
	if os.Args[1] == "enqueue" {
		for _, id := range os.Args[2:] {
			must(js.Publish(ctx, "jobs", []byte(id)))
		}
		return
	}
	consumer := must(js.Consumer(ctx, "jobs", "jobs"))
	must(0, publisher.ConsumeJobs(ctx, consumer, deliverFromJetStream, broadcaster.ConsumeOptions{Concurrency: 16}))
}

func useRiver(ctx context.Context) {
	driver := riverpgxv5.New(must(pgxpool.New(ctx, os.Getenv("QUEUE_URL"))))
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(deliverFromRiver))
	client := must(river.NewClient(driver, &river.Config{
		Queues:  map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: 16}},
		Workers: workers, JobTimeout: 30 * time.Minute, SoftStopTimeout: time.Millisecond,
	}))
	switch os.Args[1] {
	case "migrate":
		must(must(rivermigrate.New(driver, nil)).Migrate(ctx, rivermigrate.DirectionUp, nil))
	case "enqueue":
		for _, id := range os.Args[2:] {
			must(client.Insert(ctx, args{ID: id}, nil))
		}
	case "cancel":
		must(client.JobCancel(ctx, must(strconv.ParseInt(os.Args[2], 10, 64))))
	default:
		<-must(client, client.Start(ctx)).Stopped()
	}
}
