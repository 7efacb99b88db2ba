package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

const (
	runsPerConversation = 100 // the default of runs.open
	// textSaveDelay is long enough for the server to save a run's text, which is part of its
	// cost.
	textSaveDelay = 2300 * time.Millisecond
)

// RunRuns measures the cost of deltas, the latency of a cancel and the cost of idle runs.
func RunRuns(ctx context.Context, opts RunsOptions) (report RunsReport, err error) {
	e, err := newEnv(func() error {
		return require(min(opts.Rate, opts.Rounds, opts.Cancels, opts.OpenRuns) > 0 && min(opts.Duration, opts.Idle) > 0, "the rate, the durations and the counts must be positive")
	}, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	// Conversation 0 is for the statuses and the cancels. The others hold the idle runs.
	serverOpts := Options{Row: Row{Subjects: 2 + opts.OpenRuns/runsPerConversation}, Statuswire: opts.Statuswire, Before: opts.Before}
	s, err := e.startStatuswire(ctx, Statuswire, serverOpts)
	if err != nil {
		return report, err
	}
	var before *statuswireServer
	if opts.Before != "" {
		if before, err = e.startStatuswire(ctx, Before, serverOpts); err != nil {
			return report, err
		}
	}
	if report.Statuses, err = measureDeltas(ctx, s, before, opts); err != nil {
		return report, err
	}
	if report.CancelP50, report.CancelP99, err = measureCancels(ctx, s, opts.Cancels); err != nil {
		return report, fmt.Errorf("cancel: %w", err)
	}
	report.OpenRuns = opts.OpenRuns
	report.IdleCores, err = measureIdleRuns(ctx, s, opts)
	return report, err
}

// tokenPublisher repeats one small status, like a language model that streams its answer.
type tokenPublisher struct {
	*statuswireServer
	payload []byte
}

func (p *tokenPublisher) publish(int, []byte) error { return p.publishOn(subjectOf(0), p.payload) }

func (p *tokenPublisher) flush(ctx context.Context) error {
	return errors.Join(p.statuswireServer.flush(ctx), sleep(ctx, textSaveDelay))
}

// appendTo starts a run and makes the following statuses its deltas.
func (p *tokenPublisher) appendTo(ctx context.Context, run string) error {
	p.payload = fmt.Appendf(nil, `{"text":" token","run":%q,"append":"answer"}`, run)
	return p.startRun(ctx, 0, run)
}

func (s *statuswireServer) startRun(ctx context.Context, conversation int, run string) error {
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	subject := status.Subject(status.ConversationID(conversationOf(conversation)), status.RunRequests)
	reply, err := s.nc.RequestWithContext(ctx, subject, fmt.Appendf(nil, `{"op":"start","run":%q,"timeout":"1h"}`, run))
	if err != nil {
		return fmt.Errorf("start a run: %w", err)
	}
	if serverErr := status.ErrorOf(reply.Data); serverErr != nil {
		return serverErr
	}
	return nil
}

// measureDeltas publishes every workload to one subject, without subscribers. Short deltas get a
// new run in each round. The long run receives ten rounds' worth of deltas before it is measured.
func measureDeltas(ctx context.Context, s, before *statuswireServer, runsOpts RunsOptions) (Report, error) {
	opts := Options{Row: Row{Name: "runs", Subjects: 1, Rate: runsOpts.Rate}, Rounds: runsOpts.Rounds, Duration: runsOpts.Duration}
	plain := []byte(`{"text":" token","job":"run0","member":"answer"}`) // as long as a delta
	short := &tokenPublisher{statuswireServer: s}
	long := &tokenPublisher{statuswireServer: s}
	targets := []*target{newTarget(plainStatus, &tokenPublisher{s, plain}, opts.Row), newTarget(shortDelta, short, opts.Row), newTarget(longDelta, long, opts.Row)}
	if before != nil {
		targets = append(targets, newTarget(Before, &tokenPublisher{before, plain}, opts.Row))
	}
	if err := long.appendTo(ctx, "long"); err != nil {
		return Report{}, err
	}
	perRound := max(1, opts.Row.messagesIn(opts.Duration))
	err := runRounds(targets, warmUpRound, opts.Rounds, func(t *target, round int) error {
		name := t.result.Name
		if name == shortDelta {
			if err := short.appendTo(ctx, fmt.Sprint("run", round+1)); err != nil {
				return err
			}
		}
		if round == warmUpRound {
			if name == longDelta || name == Before { // so that both servers store about as many statuses
				return t.publish(ctx, 10*perRound, 0)
			}
			return t.publish(ctx, perRound, 0)
		}
		m, err := t.measure(ctx, opts.Duration)
		m.Rate = 1 / (1/m.Rate - textSaveDelay.Seconds()/float64(perRound)) // excludes the wait in flush
		t.result.Rounds = append(t.result.Rounds, m)
		return err
	})
	return newReport(opts, targets), err
}

// measureCancels times cancels from a user's HTTP request to the context of a Go worker.
func measureCancels(ctx context.Context, s *statuswireServer, n int) (p50, p99 time.Duration, err error) {
	publisher, err := broadcaster.NewPublisher(s.nc, broadcaster.PublisherOptions{})
	if err != nil {
		return 0, 0, err
	}
	token, err := s.token("owner")
	if err != nil {
		return 0, 0, err
	}
	latencies := make([]time.Duration, n)
	for i := range latencies {
		if latencies[i], err = timeCancel(ctx, publisher, s.endpoints.HTTP, token, fmt.Sprint("cancel", i)); err != nil {
			return 0, 0, err
		}
	}
	summary := summarize(latencies)
	return summary.p50, summary.p99, nil
}

func timeCancel(ctx context.Context, publisher *broadcaster.Publisher, base, token, id string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	run, err := publisher.StartRun(ctx, status.ConversationID(conversationOf(0)), id, broadcaster.RunOptions{})
	if err != nil {
		return 0, err
	}
	start := time.Now()
	cancelled := make(chan time.Duration, 1)
	context.AfterFunc(run.Context(), func() { cancelled <- time.Since(start) })
	reply, err := sendRequest(ctx, http.MethodPost, base+"/v1/conversations/"+conversationOf(0)+"/runs/"+id+"/cancel", bearer(token), nil)
	if err != nil {
		return 0, err
	}
	_ = reply.Close()
	select {
	case latency := <-cancelled:
		return latency, cmp.Or(ctx.Err(), run.End(ctx, nil, run.Context().Err()))
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// measureIdleRuns returns the share of a core that the server uses while all its runs are idle.
func measureIdleRuns(ctx context.Context, s *statuswireServer, opts RunsOptions) (float64, error) {
	for i := range opts.OpenRuns {
		if err := s.startRun(ctx, 1+i/runsPerConversation, fmt.Sprint("idle", i)); err != nil {
			return 0, err
		}
	}
	if err := sleep(ctx, opts.Idle*3/2); err != nil { // lets the server release the memory used to start the runs
		return 0, err
	}
	used, err := s.child.measure(func() error { return sleep(ctx, opts.Idle) })
	return used.cores(), err
}
