//go:build integration

package broadcaster_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

// races is how often a scenario repeats a cancel, which the job or its step may hear of first.
const races = 20

func (s scenario) startStep(ctx context.Context, job *broadcaster.Run, name string, opts broadcaster.RunOptions) *broadcaster.Run {
	s.Helper()
	step, err := job.StartStep(ctx, s.id(name), opts)
	testkit.Must(s, err)
	return step
}

// awaitHeartbeat returns when the server has had another heartbeat of the run.
func (s scenario) awaitHeartbeat(name string) {
	s.Helper()
	since := time.Now()
	testkit.Eventually(s, "a heartbeat arrives", func() bool {
		run, err := s.server.operator.Run(s.ctx, "c1", s.id(name))
		if err != nil || run.State.Ended() {
			s.Fatalf("the run is %s: %v", run.State, err)
		}
		return run.LastHeartbeat.After(since)
	})
}

// stopsAsCancelled cancels a job whose step stops when the context that workCtx selects ends.
func stopsAsCancelled(start func(s scenario, job *broadcaster.Run, jobName, name string) (step *broadcaster.Run, workCtx context.Context)) func(scenario) {
	return func(s scenario) {
		for i := range races {
			jobName, stepName := fmt.Sprint("job", i), fmt.Sprint("step", i)
			job := s.start(jobName, nextAttempt)
			step, ctx := start(s, job, jobName, stepName)
			ended := make(chan error)
			go func() {
				<-ctx.Done()
				_, err := io.WriteString(step.Part("a"), "Stopped.")
				ended <- errors.Join(err, step.End(ctx, nil, ctx.Err()), job.End(ctx, nil, ctx.Err()))
			}()
			s.cancel(jobName)
			testkit.Must(s, <-ended)
			s.wantEnd(jobName, status.RunCancelled, "")
			if got := s.wantEnd(stepName, status.RunCancelled, ""); got.Parts["a"] != "Stopped." {
				s.Errorf("the step's text is %q", got.Parts["a"])
			}
		}
	}
}

// goesOn cancels a job, and ends it, while its step must not stop.
func goesOn(opts broadcaster.RunOptions, commit bool) func(scenario) {
	return func(s scenario) {
		job := s.start("job", nextAttempt)
		group, ctx := errgroup.WithContext(job.Context())
		opts.Timeout = 16 * time.Second
		step, sibling := s.startStep(ctx, job, "step", opts), s.startStep(ctx, job, "sibling", nextAttempt)
		group.Go(func() error {
			<-sibling.Context().Done()
			return errors.Join(sibling.Context().Err(), sibling.End(ctx, nil, context.Canceled))
		})
		if commit {
			testkit.Must(s, step.PointOfNoReturn(ctx))
		}
		s.cancel("job")
		testkit.Must(s, job.End(ctx, nil, group.Wait()))
		s.awaitHeartbeat("step")
		testkit.Must(s, step.Context().Err())
		testkit.Must(s, errorOnly(io.WriteString(step.Part("a"), "Committed.")))
		testkit.Must(s, step.End(ctx, nil, nil))
		s.wantEnd("step", status.RunCompleted, "")
		s.wantEnd("sibling", status.RunCancelled, "")
		s.wantEnd("job", status.RunCancelled, "")
	}
}

func TestStepsAfterCancel(t *testing.T) {
	inEachForm(t, app.Options{}, map[string]func(scenario){
		"the job's context": stopsAsCancelled(func(s scenario, job *broadcaster.Run, _, name string) (*broadcaster.Run, context.Context) {
			step := s.startStep(job.Context(), job, name, broadcaster.RunOptions{})
			return step, step.Context()
		}),
		"a derived context and Parent": stopsAsCancelled(func(s scenario, job *broadcaster.Run, jobName, name string) (*broadcaster.Run, context.Context) {
			ctx, cancel := context.WithTimeout(job.Context(), time.Hour)
			s.Cleanup(cancel)
			step, err := s.StartRun(ctx, "c1", s.id(name), broadcaster.RunOptions{Parent: s.id(jobName), Attempt: 1})
			testkit.Must(s, err)
			return step, ctx
		}),
		"a separate step that works with the job's context": stopsAsCancelled(func(s scenario, job *broadcaster.Run, jobName, name string) (*broadcaster.Run, context.Context) {
			return s.start(name, broadcaster.RunOptions{Parent: s.id(jobName)}), job.Context()
		}),
		"a separate step that the job waits for": stopsAsCancelled(func(s scenario, _ *broadcaster.Run, jobName, name string) (*broadcaster.Run, context.Context) {
			step := s.start(name, broadcaster.RunOptions{Parent: s.id(jobName)})
			return step, step.Context()
		}),
		"an uncancelable step that stops all the same": stopsAsCancelled(func(s scenario, job *broadcaster.Run, _, name string) (*broadcaster.Run, context.Context) {
			return s.startStep(job.Context(), job, name, broadcaster.RunOptions{NotCancelable: true}), job.Context()
		}),
		"a nested run that is no step": stopsAsCancelled(func(s scenario, job *broadcaster.Run, _, name string) (*broadcaster.Run, context.Context) {
			run, err := s.StartRun(job.Context(), "c1", s.id(name), broadcaster.RunOptions{})
			testkit.Must(s, err)
			return run, run.Context()
		}),

		"past the point of no return": goesOn(nextAttempt, true),
		"not cancelable":              goesOn(broadcaster.RunOptions{NotCancelable: true}, false),

		"a cancel at any moment": func(s scenario) {
			for i := range races {
				name := fmt.Sprint("job", i)
				job, ended, committed := s.start(name, nextAttempt), make(chan error), 0
				go func() {
					var err error
					for n := 0; err == nil; n++ {
						var step *broadcaster.Run
						step, err = job.StartStep(job.Context(), s.id(fmt.Sprint(name, ".", n)), nextAttempt)
						if err != nil {
							break
						}
						err = step.PointOfNoReturn(job.Context())
						if err == nil {
							committed++
						}
						err = errors.Join(err, step.End(job.Context(), nil, err))
					}
					ended <- job.End(job.Context(), nil, err)
				}()
				time.Sleep(time.Duration(i) * 300 * time.Microsecond) // only varies the moment
				s.cancel(name)
				testkit.Must(s, <-ended)
				steps := s.wantEnd(name, status.RunCancelled, "").Children
				if steps != nil && *steps != (status.StepCounts{Completed: committed, Cancelled: steps.Cancelled}) {
					s.Fatalf("%d steps have committed, and the server has %+v", committed, *steps)
				}
			}
		},

		"a shutdown reaches every step": func(s scenario) {
			process, shutDown := context.WithCancel(s.ctx)
			defer shutDown()
			job, err := s.StartRun(process, "c1", s.id("job"), nextAttempt)
			testkit.Must(s, err)
			step := s.startStep(job.Context(), job, "step", nextAttempt)
			testkit.Must(s, step.PointOfNoReturn(s.ctx))
			s.cancel("job")
			<-job.Context().Done()
			shutDown()
			<-step.Context().Done()
			testkit.Must(s, s.ctx.Err())
		},
		"the application's own cancel is a failure": func(s scenario) {
			job := s.start("job", nextAttempt)
			ctx, giveUp := context.WithCancel(job.Context())
			step := s.startStep(ctx, job, "step", nextAttempt)
			giveUp()
			<-step.Context().Done()
			testkit.Must(s, step.End(ctx, nil, step.Context().Err()))
			s.wantEnd("step", status.RunFailed, `"context canceled"`)
		},
		"a step's context has ended as soon as that of its start has": func(s scenario) {
			for i := range races {
				job := s.start(fmt.Sprint("job", i), nextAttempt)
				ctx, giveUp := context.WithCancel(job.Context())
				abandoned := s.startStep(ctx, job, fmt.Sprint("abandoned", i), nextAttempt).Context()
				left := s.startStep(job.Context(), job, fmt.Sprint("left", i), nextAttempt).Context()
				giveUp()
				s.wantError(abandoned.Err(), context.Canceled)
				testkit.Must(s, job.Detach(s.ctx))
				s.wantError(context.Cause(left), context.Cause(job.Context()))
			}
		},
		"a deadline keeps its cause": func(s scenario) {
			job, errSlow := s.start("job", nextAttempt), errors.New("too slow")
			for limit := 50 * time.Millisecond; ; limit *= 2 { // until the start is in time
				ctx, cancel := context.WithTimeoutCause(job.Context(), limit, errSlow)
				defer cancel()
				step, err := job.StartStep(ctx, s.id(limit.String()), nextAttempt)
				if errors.Is(err, context.DeadlineExceeded) && s.ctx.Err() == nil {
					continue
				}
				testkit.Must(s, err)
				<-step.Context().Done()
				s.wantError(step.Context().Err(), context.DeadlineExceeded)
				s.wantError(context.Cause(step.Context()), errSlow)
				return
			}
		},
		"a deadline applies": func(s scenario) {
			job := s.start("job", nextAttempt)
			ctx, cancel := context.WithTimeout(job.Context(), time.Minute)
			defer cancel()
			want, _ := ctx.Deadline()
			if got, _ := s.startStep(ctx, job, "step", nextAttempt).Context().Deadline(); !got.Equal(want) {
				s.Errorf("the deadline is %v, want %v", got, want)
			}
		},
		"a replaced job stops its step": func(s scenario) {
			job := s.start("job", nextAttempt)
			step := s.startStep(job.Context(), job, "step", nextAttempt)
			s.start("job", nextAttempt)
			<-step.Context().Done()
			s.wantError(context.Cause(step.Context()), status.ErrWrongAttempt)
		},
	})
}
