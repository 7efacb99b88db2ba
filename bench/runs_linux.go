package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"time"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/status"
)

const (
	runsPerConversation = 100 // the default of runs.open
	// textSaved is long enough for the server to copy a run's text, which is part of its cost.
	textSaveDelay = 2300 * time.Millisecond
	// unpaced is a rate that no server reaches.
	unlimitedRate = 10_000_000
)

// RunRuns measures the cost of deltas, the latency of a cancel and the cost of idle runs. All
// its processes have ended when it returns.
func RunRuns(ctx context.Context, opts RunsOptions) (report RunsReport, err error) {
	if opts.Rate < 1 || opts.Duration <= 0 || opts.Rounds < 1 || opts.Cancels < 1 || opts.OpenRuns < 1 || opts.Idle <= 0 {
		return report, errors.New("the rate, the durations and the counts must be positive")
	}
	dir, remove, err := scratch()
	if err != nil {
		return report, err
	}
	defer remove(&err)
	// Conversation 0 takes the statuses and the cancels; the others hold the idle runs.
	serverOpts := Options{Row: Row{Subjects: 2 + opts.OpenRuns/runsPerConversation}, Log: cmp.Or(opts.Log, io.Discard)}
	s, err := startStatuswire(ctx, serverOpts, opts.Statuswire, filepath.Join(dir, Statuswire))
	if err != nil {
		return report, err
	}
	defer s.close()
	var before *statuswireServer
	if opts.Before != "" {
		if before, err = startStatuswire(ctx, serverOpts, opts.Before, filepath.Join(dir, Before)); err != nil {
			return report, err
		}
		defer before.close()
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

// tokenPublisher publishes one small status over and over, as a model's answer does.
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
	if refusal := status.ErrorOf(reply.Data); refusal != nil {
		return refusal
	}
	return nil
}

// measureDeltas publishes every workload to one subject, without subscribers. Each turn of short
// deltas has a new run; the long run has had ten turns' worth before it is measured.
func measureDeltas(ctx context.Context, s, before *statuswireServer, opts RunsOptions) (Report, error) {
	plain := []byte(`{"text":" token","job":"run0","member":"answer"}`) // as long as a delta
	short, long := &tokenPublisher{statuswireServer: s}, &tokenPublisher{statuswireServer: s}
	bouts := []*target{{name: plainStatus, server: &tokenPublisher{s, plain}}, {name: shortDelta, server: short}, {name: longDelta, server: long}}
	if before != nil {
		bouts = append(bouts, &target{name: Before, server: &tokenPublisher{before, plain}})
	}
	report := Report{Row: Row{Name: "runs", Subjects: 1, Rate: opts.Rate}, Rounds: opts.Rounds, Duration: opts.Duration}
	for _, b := range bouts {
		report.Servers = append(report.Servers, ServerReport{Name: b.name})
	}
	if err := long.appendTo(ctx, "long"); err != nil {
		return report, err
	}
	perTurn := max(1, int(float64(opts.Rate)*opts.Duration.Seconds()))
	err := inTurns(bouts, opts.Rounds, func(i, round int) error {
		b := bouts[i]
		if b.name == shortDelta {
			if err := short.appendTo(ctx, fmt.Sprint("run", round+1)); err != nil {
				return err
			}
		}
		if round < 0 {
			if b.name == longDelta || b.name == Before { // both servers store equally many
				return b.publish(ctx, 10*perTurn, unlimitedRate)
			}
			return b.publish(ctx, perTurn, unlimitedRate)
		}
		m, err := b.measurePublish(ctx, opts.Duration, opts.Rate)
		m.Rate = 1 / (1/m.Rate - textSaveDelay.Seconds()/float64(perTurn)) // without the final wait
		report.Servers[i].Rounds = append(report.Servers[i].Rounds, m)
		return err
	})
	return report, err
}

// measureCancels times cancels from a user's HTTP request to the context of a Go worker.
func measureCancels(ctx context.Context, s *statuswireServer, n int) (p50, p99 time.Duration, err error) {
	publisher, err := broadcaster.NewPublisher(s.nc, broadcaster.PublisherOptions{})
	if err != nil {
		return 0, 0, err
	}
	tokens, err := s.tokens([]string{"owner"})
	if err != nil {
		return 0, 0, err
	}
	latencies := make([]time.Duration, n)
	for i := range latencies {
		if latencies[i], err = timeCancel(ctx, publisher, s.endpoints.HTTP, tokens["owner"], fmt.Sprint("cancel", i)); err != nil {
			return 0, 0, err
		}
	}
	p50, p99 = percentiles(latencies)
	return p50, p99, nil
}

func timeCancel(ctx context.Context, publisher *broadcaster.Publisher, base, token, id string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, deliveryTimeout)
	defer cancel()
	run, err := publisher.StartRun(ctx, status.ConversationID(conversationOf(0)), id, broadcaster.RunOptions{})
	if err != nil {
		return 0, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, base+"/v1/conversations/"+conversationOf(0)+"/runs/"+id+"/cancel", nil)
	if err != nil {
		return 0, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	began, took := time.Now(), make(chan time.Duration, 1)
	context.AfterFunc(run.Context(), func() { took <- time.Since(began) })
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	if _ = response.Body.Close(); response.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("the server replied %s", response.Status)
	}
	select {
	case latency := <-took:
		return latency, cmp.Or(ctx.Err(), run.End(ctx, nil, run.Context().Err()))
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// measureIdleRuns returns the share of a core that the whole server uses beside silent runs.
func measureIdleRuns(ctx context.Context, s *statuswireServer, opts RunsOptions) (float64, error) {
	for i := range opts.OpenRuns {
		if err := s.startRun(ctx, 1+i/runsPerConversation, fmt.Sprint("idle", i)); err != nil {
			return 0, err
		}
	}
	if err := sleep(ctx, opts.Idle*3/2); err != nil { // until the server has returned the memory that the starts took
		return 0, err
	}
	watch, err := newWatch(s.process())
	if err == nil {
		err = sleep(ctx, opts.Idle)
	}
	if err != nil {
		return 0, err
	}
	took, err := watch.stop()
	return took.server.Seconds() / took.wall.Seconds(), err
}
