//go:build integration

package broadcaster_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/queuetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

type deliveredWork func(context.Context, *broadcaster.Job, *broadcaster.Delivery) error

func noWork(context.Context, *broadcaster.Job, *broadcaster.Delivery) error { return nil }

// consume starts a worker that does one job at a time.
func (s scenario) consume(q queuetest.Queue, work deliveredWork) (stop func()) {
	ctx, cancel := context.WithCancel(s.ctx)
	consumer := q.Consumer()
	var worker sync.WaitGroup
	worker.Go(func() {
		exitOn(s.ConsumeJobs(ctx, consumer, func(ctx context.Context, d *broadcaster.Delivery) error {
			return d.Job(ctx, "c1", s.id(string(d.Data)), func(ctx context.Context, job *broadcaster.Job) (any, error) { return nil, work(ctx, job, d) })
		}, broadcaster.ConsumeOptions{Concurrency: 1}))
	})
	stop = func() {
		cancel()
		worker.Wait()
	}
	s.Cleanup(stop)
	return stop
}

func (s scenario) awaitState(name string, state status.RunState) (run status.Run) {
	s.Helper()
	testkit.Eventually(s, name+" is "+string(state), func() bool {
		run, _ = s.GetRun(s.ctx, "c1", s.id(name))
		return run.State == state
	})
	return run
}

func (s scenario) awaitEmpty(q queuetest.Queue, redeliveries int) {
	s.Helper()
	testkit.Eventually(s, "the queue is empty", func() bool { return q.Unfinished() == 0 })
	if got := q.Redeliveries(); got != redeliveries {
		s.Errorf("%d redeliveries, want %d", got, redeliveries)
	}
}

func TestConsumeJobs(t *testing.T) { runConsumeScenarios(t, consumeScenarios) }

func runConsumeScenarios(t *testing.T, scenarios map[string]func(scenario)) {
	t.Parallel()
	server := startServer(app.Options{})
	t.Cleanup(server.stop)
	var cases sync.WaitGroup // they mostly wait, so they do not each take a slot of -parallel
	for name, run := range scenarios {
		cases.Go(func() {
			t.Run(name, func(t *testing.T) { run(scenario{t, server.app.Publisher(), "Jobs", server, waitContext(t)}) })
		})
	}
	cases.Wait()
}

var consumeScenarios = map[string]func(scenario){
	"only the message from after a deletion takes the id": func(s scenario) {
		q := queuetest.Start(s.T, jetstream.ConsumerConfig{})
		q.Enqueue("job")
		get(s.QueueRun(s.ctx, "c1", s.id("job"), broadcaster.RunOptions{QueueTimeout: time.Second}))
		s.awaitState("job", status.RunTimedOut) // an age is only as exact as a request is fast
		s.deleteRun("job")
		get(s.QueueRun(s.ctx, "c1", s.id("job"), broadcaster.RunOptions{}))
		s.consume(q, noWork)
		s.awaitEmpty(q, 0)
		if run := s.stored("job"); !run.Queued {
			s.Errorf("the old message has left the run %s", run.State)
		}
		q.Enqueue("job")
		s.awaitState("job", status.RunCompleted)
	},
	"a held job uses no delivery and delays no other": func(s scenario) {
		q := queuetest.Start(s.T, jetstream.ConsumerConfig{MaxDeliver: 1})
		other := s.start("held", broadcaster.RunOptions{Attempt: status.NextAttempt})
		q.Enqueue("held")
		q.Enqueue("next")
		s.consume(q, noWork)
		if run := s.awaitState("next", status.RunCompleted); run.Timeout != "15s" {
			s.Errorf("the timeout is %s", run.Timeout)
		}
		testkit.Must(s, other.Detach(s.ctx))
		s.awaitState("held", status.RunCompleted)
		s.awaitEmpty(q, 0)
	},
	"long work is kept in progress": func(s scenario) {
		q := queuetest.Start(s.T, jetstream.ConsumerConfig{AckWait: 300 * time.Millisecond})
		acks := get(q.JetStream.Conn().SubscribeSync("$JS.ACK.>"))
		q.Enqueue("job")
		s.consume(q, func(ctx context.Context, _ *broadcaster.Job, _ *broadcaster.Delivery) error {
			for range 5 {
				if ack := get(acks.NextMsgWithContext(ctx)); string(ack.Data) != "+WPI" {
					s.Errorf("the worker has sent %s", ack.Data)
				}
			}
			return nil
		})
		s.awaitState("job", status.RunCompleted)
	},
	"an approval and a postponement use no delivery": func(s scenario) {
		q := queuetest.Start(s.T, jetstream.ConsumerConfig{MaxDeliver: 1})
		q.Enqueue("job")
		s.consume(q, func(ctx context.Context, job *broadcaster.Job, d *broadcaster.Delivery) error {
			if job.Attempt() == 1 {
				return d.Postpone(time.Millisecond)
			}
			return errorOnly(job.AskAndRelease(ctx, broadcaster.Question{Text: "Go?"}))
		})
		s.awaitEmpty(q, 0)
		s.answerOpenQuestion("job")
		q.Enqueue("job")
		if run := s.awaitState("job", status.RunCompleted); run.Retries != 0 {
			s.Errorf("%d retries", run.Retries)
		}
	},
	"only the last delivery fails the run": func(s scenario) {
		for i, backOff := range [][]time.Duration{nil, {time.Second}} {
			q := queuetest.Start(s.T, jetstream.ConsumerConfig{MaxDeliver: 2, BackOff: backOff})
			advisories := get(q.JetStream.Conn().SubscribeSync("$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.>"))
			q.Enqueue(fmt.Sprint(i))
			s.consume(q, func(context.Context, *broadcaster.Job, *broadcaster.Delivery) error { panic("boom") })
			if run := s.awaitState(fmt.Sprint(i), status.RunFailed); run.Retries != 1 || string(run.Error) != `"panic: boom"` {
				s.Errorf("%d retries, and the error %s", run.Retries, run.Error)
			}
			get(advisories.NextMsgWithContext(s.ctx))
		}
	},
	"a permanent error and an expired question are not retried": func(s scenario) {
		q := queuetest.Start(s.T, jetstream.ConsumerConfig{})
		q.Enqueue("gives up")
		q.Enqueue("asks")
		s.consume(q, func(ctx context.Context, job *broadcaster.Job, d *broadcaster.Delivery) error {
			if string(d.Data) == "asks" {
				return errorOnly(job.Ask(ctx, broadcaster.Question{Text: "Go?", Timeout: 100 * time.Millisecond}))
			}
			return d.GiveUp(errBoom)
		})
		s.awaitEmpty(q, 0)
		s.wantEnd("gives up", status.RunFailed, `"boom"`)
		s.awaitState("asks", status.RunFailed)
	},
	"a shutdown hands a cut stream to the next worker": func(s scenario) {
		q := queuetest.Start(s.T, jetstream.ConsumerConfig{AckWait: time.Hour})
		q.Enqueue("job")
		stop := s.consume(q, func(ctx context.Context, job *broadcaster.Job, _ *broadcaster.Delivery) error {
			_, _ = job.Stream("answer", func(func(string, error) bool) { <-ctx.Done() })
			return nil
		})
		s.awaitState("job", status.RunRunning)
		stop()
		if run := s.wantEnd("job", status.RunRunning, ""); !run.Queued {
			s.Error("the run is not queued")
		}
		s.consume(q, noWork)
		s.awaitEmpty(q, 1)
		s.wantEnd("job", status.RunCompleted, "")
	},
	"a consumer that is deleted or could lose jobs is an error": func(s scenario) {
		js := queuetest.StartServer(s.T)
		stream := get(js.CreateStream(s.ctx, jetstream.StreamConfig{Name: "s"}))
		handle := func(context.Context, *broadcaster.Delivery) error { return nil }
		lossy := get(stream.CreateConsumer(s.ctx, jetstream.ConsumerConfig{AckPolicy: jetstream.AckAllPolicy}))
		if s.ConsumeJobs(s.ctx, lossy, handle, broadcaster.ConsumeOptions{}) == nil {
			s.Error("AckAllPolicy was accepted")
		}
		deleted := get(stream.CreateConsumer(s.ctx, jetstream.ConsumerConfig{Durable: "c"}))
		testkit.Must(s, stream.DeleteConsumer(s.ctx, "c"))
		s.wantError(s.ConsumeJobs(s.ctx, deleted, handle, broadcaster.ConsumeOptions{}), jetstream.ErrConsumerNotFound)
	},
}
