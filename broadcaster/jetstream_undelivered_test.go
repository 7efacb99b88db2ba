//go:build integration

package broadcaster_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/queuetest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

const undelivered = `"the queue will not deliver the job again"`

// slowBackOff is longer than any test. Its delays differ, as a NAK's delay is counted from the first.
var slowBackOff = []time.Duration{time.Hour, 2 * time.Hour}

type handler func(context.Context, *broadcaster.Delivery) error

// doing returns a handler for the run "job".
func (s scenario) doing(work deliveredWork) handler {
	return func(ctx context.Context, d *broadcaster.Delivery) error {
		return d.Job(ctx, "c1", s.id("job"), func(ctx context.Context, job *broadcaster.Job) (any, error) { return nil, work(ctx, job, d) })
	}
}

func failingWork(context.Context, *broadcaster.Job, *broadcaster.Delivery) error { return errBoom }

func endlessWork(ctx context.Context, _ *broadcaster.Job, _ *broadcaster.Delivery) error {
	<-ctx.Done()
	return ctx.Err()
}

// slowLink delays what a worker sends and receives. Once it is cut, nothing more is sent.
type slowLink struct{ isCut atomic.Bool }

const linkDelay = 50 * time.Millisecond

type slowConn struct {
	net.Conn
	link *slowLink
}

func (l *slowLink) Dial(kind, address string) (net.Conn, error) {
	conn, err := net.Dial(kind, address)
	return slowConn{conn, l}, err
}

func (c slowConn) Read(p []byte) (int, error) {
	defer time.Sleep(linkDelay)
	return c.Conn.Read(p)
}

func (c slowConn) Write(p []byte) (int, error) {
	time.Sleep(linkDelay)
	if c.link.isCut.Load() {
		return 0, net.ErrClosed
	}
	return c.Conn.Write(p)
}

// startProcess starts a worker whose connection ends when ConsumeJobs returns, as at the exit of a
// process. exit stops it, and returns the error of ConsumeJobs.
func (s scenario) startProcess(q queuetest.Queue, handle handler) (exit func() error) {
	link := new(slowLink)
	nc := get(nats.Connect(q.JetStream.Conn().ConnectedUrl(), nats.SetCustomDialer(link), nats.NoReconnect(), nats.Timeout(testkit.WaitLimit)))
	consumer := get(get(jetstream.New(nc)).Consumer(s.ctx, queuetest.Name, queuetest.Name))
	ctx, cancel := context.WithCancel(s.ctx)
	result := make(chan error)
	go func() {
		err := s.ConsumeJobs(ctx, consumer, handle, broadcaster.ConsumeOptions{})
		link.isCut.Store(true)
		nc.Close()
		result <- err
	}()
	exit = sync.OnceValue(func() error {
		cancel()
		return <-result
	})
	s.Cleanup(func() { _ = exit() })
	return exit
}

// startJob returns a new queue with a message for the run "job".
func (s scenario) startJob(settings jetstream.ConsumerConfig) queuetest.Queue {
	q := queuetest.Start(s.T, settings)
	q.Enqueue("job")
	return q
}

func (s scenario) awaitAttempt(attempt status.Attempt, isQueued bool) (run status.Run) {
	s.Helper()
	testkit.Eventually(s, "the attempt has begun, or is released", func() bool {
		run, _ = s.GetRun(s.ctx, "c1", s.id("job"))
		return run.Attempt == attempt && run.Queued == isQueued
	})
	return run
}

func (s scenario) awaitFailure(wantError string) {
	s.Helper()
	s.awaitState("job", status.RunFailed)
	s.wantEnd("job", status.RunFailed, wantError)
}

func TestUnfinishedJobs(t *testing.T) { runConsumeScenarios(t, unfinishedScenarios) }

var unfinishedScenarios = map[string]func(scenario){
	"an exit hands the job back":                 handsJobBack(jetstream.ConsumerConfig{AckWait: time.Hour}),
	"an exit hands the job back despite BackOff": handsJobBack(jetstream.ConsumerConfig{BackOff: slowBackOff}),
	"an exit hands back a message that is on its way": func(s scenario) {
		q := queuetest.Start(s.T, jetstream.ConsumerConfig{AckWait: time.Hour})
		pulls := get(q.JetStream.Conn().SubscribeSync("$JS.API.CONSUMER.MSG.NEXT.>"))
		q.Enqueue("job")
		exit := s.startProcess(q, s.doing(endlessWork))
		get(pulls.NextMsgWithContext(s.ctx))
		testkit.Must(s, exit())
		s.consume(q, noWork)
		s.awaitState("job", status.RunCompleted)
	},
	"an exit in the last delivery": func(s scenario) {
		exit := s.startProcess(s.startJob(jetstream.ConsumerConfig{MaxDeliver: 1}), s.doing(endlessWork))
		s.awaitAttempt(1, false)
		testkit.Must(s, exit())
		s.wantEnd("job", status.RunFailed, `"context canceled"`)
	},
	"an exit while the last delivery is postponed": func(s scenario) {
		postpone := func(_ context.Context, _ *broadcaster.Job, d *broadcaster.Delivery) error {
			return d.Postpone(time.Hour)
		}
		exit := s.startProcess(s.startJob(jetstream.ConsumerConfig{MaxDeliver: 1}), s.doing(postpone))
		s.awaitAttempt(1, true)
		testkit.Must(s, exit())
		s.wantEnd("job", status.RunFailed, undelivered)
	},
	"an exit before the last delivery has taken the run": func(s scenario) {
		get(s.QueueRun(s.ctx, "c1", s.id("job"), broadcaster.RunOptions{}))
		s.exitBeforeJobCall()
		s.wantEnd("job", status.RunFailed, undelivered)
	},
	"a lost second message spares a job that waits for an answer": func(s scenario) {
		testkit.Must(s, s.job(func(ctx context.Context, job *broadcaster.Job) (any, error) {
			return nil, job.Step(ctx, "s", func(ctx context.Context, step *broadcaster.Job) (any, error) {
				return step.AskAndRelease(ctx, broadcaster.Question{Text: "Go?"})
			})
		}))
		s.exitBeforeJobCall()
		s.wantEnd("job.s", status.RunWaiting, "")
		s.wantEnd("job", status.RunRunning, "")
	},
	"a lost second message spares a job that waits for a retry": func(s scenario) {
		s.startProcess(s.startJob(jetstream.ConsumerConfig{BackOff: slowBackOff}), s.doing(failingWork))
		s.awaitAttempt(1, true)
		s.exitBeforeJobCall()
		s.wantEnd("job", status.RunRunning, `"boom"`)
	},
	"a retry in another worker is spared": func(s scenario) {
		q := s.startJob(jetstream.ConsumerConfig{BackOff: slowBackOff})
		exit := s.startProcess(q, s.doing(failingWork))
		s.awaitAttempt(1, true)
		other := s.start("job", broadcaster.RunOptions{Attempt: status.NextAttempt})
		testkit.Must(s, other.Detach(s.ctx))
		testkit.Must(s, q.JetStream.DeleteStream(s.ctx, queuetest.Name))
		_ = exit() // it may have noticed the deletion first
		s.wantEnd("job", status.RunRunning, "")
	},
	"the last delivery is refused": func(s scenario) {
		s.start("other", broadcaster.RunOptions{Exclusive: s.id("label")})
		get(s.QueueRun(s.ctx, "c1", s.id("job"), broadcaster.RunOptions{}))
		s.startProcess(s.startJob(jetstream.ConsumerConfig{MaxDeliver: 1}), func(ctx context.Context, d *broadcaster.Delivery) error {
			return d.Job(ctx, "c1", s.id("job"), s.forbiddenWork, broadcaster.JobOptions{Exclusive: s.id("label")})
		})
		s.awaitFailure(undelivered)
	},
	"the last delivery fails before its job call": func(s scenario) {
		var deliveries atomic.Int32
		s.startProcess(s.startJob(jetstream.ConsumerConfig{MaxDeliver: 2}), func(ctx context.Context, d *broadcaster.Delivery) error {
			if deliveries.Add(1) == 2 {
				return errors.New("a secret of the handler")
			}
			return s.doing(failingWork)(ctx, d)
		})
		s.awaitFailure(`"boom"`)
	},
	"the handler gives up after the job call": func(s scenario) {
		s.startProcess(s.startJob(jetstream.ConsumerConfig{}), func(ctx context.Context, d *broadcaster.Delivery) error {
			return d.GiveUp(s.doing(failingWork)(ctx, d))
		})
		s.awaitFailure(`"boom"`)
	},
	"the handler drops the job call's error": func(s scenario) {
		s.startProcess(s.startJob(jetstream.ConsumerConfig{}), func(ctx context.Context, d *broadcaster.Delivery) error {
			s.wantError(s.doing(failingWork)(ctx, d), errBoom)
			return nil
		})
		s.awaitFailure(`"boom"`)
	},
	"MaxDeliver is lowered during the work": changesMaxDeliver(10, 2),
	"MaxDeliver is raised during the work":  changesMaxDeliver(1, 2),
	"MaxDeliver is lowered before the retry": losesRetry(func(_ scenario, q queuetest.Queue) {
		settings := q.Consumer().CachedInfo().Config
		settings.BackOff = nil // it must not be longer than MaxDeliver
		settings.MaxDeliver = 1
		get(q.JetStream.UpdateConsumer(context.Background(), queuetest.Name, settings))
	}),
	"the consumer is deleted before the retry": losesRetry(func(s scenario, q queuetest.Queue) {
		testkit.Must(s, q.JetStream.DeleteConsumer(s.ctx, queuetest.Name, queuetest.Name))
	}),
	"the stream is purged before the retry": losesRetry(func(s scenario, q queuetest.Queue) {
		testkit.Must(s, get(q.JetStream.Stream(s.ctx, queuetest.Name)).Purge(s.ctx))
	}),
	"the consumer is deleted during the work": func(s scenario) {
		q := s.startJob(jetstream.ConsumerConfig{})
		exit := s.startProcess(q, s.doing(endlessWork))
		s.awaitAttempt(1, false)
		testkit.Must(s, q.JetStream.DeleteConsumer(s.ctx, queuetest.Name, queuetest.Name))
		s.awaitState("job", status.RunFailed)
		s.wantError(exit(), jetstream.ErrConsumerNotFound)
	},
}

// handsJobBack lets two workers exit in turn, because a later delivery has another BackOff.
func handsJobBack(settings jetstream.ConsumerConfig) func(scenario) {
	return func(s scenario) {
		q := s.startJob(settings)
		for _, attempt := range []status.Attempt{1, 2} {
			exit := s.startProcess(q, s.doing(endlessWork))
			s.awaitAttempt(attempt, false)
			testkit.Must(s, exit())
			if run := s.stored("job"); !run.Queued || time.Until(run.RetryAt) > time.Minute {
				s.Errorf("queued is %t, and the retry is at %v", run.Queued, run.RetryAt)
			}
		}
		s.consume(q, noWork)
		s.awaitEmpty(q, 2)
		s.wantEnd("job", status.RunCompleted, "")
	}
}

// exitBeforeJobCall stops a worker between the last delivery of a message and its job call.
func (s scenario) exitBeforeJobCall() {
	delivered := make(chan struct{})
	exit := s.startProcess(s.startJob(jetstream.ConsumerConfig{MaxDeliver: 1}), func(ctx context.Context, d *broadcaster.Delivery) error {
		close(delivered)
		<-ctx.Done()
		return d.Job(ctx, "c1", s.id("job"), s.forbiddenWork)
	})
	<-delivered
	testkit.Must(s, exit())
}

// changesMaxDeliver checks that exactly the last delivery under the new limit fails the run.
func changesMaxDeliver(from, to int) func(scenario) {
	return func(s scenario) {
		q := s.startJob(jetstream.ConsumerConfig{MaxDeliver: from})
		outcomes := make(chan status.RunState, from+to)
		s.startProcess(q, func(ctx context.Context, d *broadcaster.Delivery) error {
			defer func() { outcomes <- s.stored("job").State }()
			return s.doing(func(context.Context, *broadcaster.Job, *broadcaster.Delivery) error {
				q.SetMaxDeliver(to)
				return errBoom
			})(ctx, d)
		})
		for delivery := 1; delivery <= to; delivery++ {
			if state := <-outcomes; (state == status.RunFailed) != (delivery == to) {
				s.Fatalf("the run is %s after delivery %d", state, delivery)
			}
		}
	}
}

// losesRetry calls lose while a job that has panicked waits for its retry.
func losesRetry(lose func(scenario, queuetest.Queue)) func(scenario) {
	return func(s scenario) {
		q := s.startJob(jetstream.ConsumerConfig{MaxDeliver: 10, BackOff: slowBackOff})
		acks := get(q.JetStream.Conn().SubscribeSync("$JS.ACK.>"))
		s.startProcess(q, s.doing(func(context.Context, *broadcaster.Job, *broadcaster.Delivery) error { panic("boom") }))
		get(acks.NextMsgWithContext(s.ctx))
		lose(s, q)
		s.awaitFailure(`"panic: boom"`)
	}
}
