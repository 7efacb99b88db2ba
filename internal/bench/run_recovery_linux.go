package bench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/status"
)

const (
	// setUpWorkers is how many runs are prepared at a time.
	setUpWorkers = 64
	// restartConversations is the most conversations over which the runs of a restart are spread.
	restartConversations = 10_000
)

// runRecovery is the state of RunRunRecovery.
type runRecovery struct {
	*env
	opts     RunRecoveryOptions
	servers  []string // oldest first
	binaries map[string]string
	report   RunRecoveryReport
}

// RunRunRecovery measures restarts and a failover with many runs, and many readers of a long one.
func RunRunRecovery(ctx context.Context, opts RunRecoveryOptions) (_ RunRecoveryReport, err error) {
	e, err := newEnv(func() error {
		return require(min(opts.Waiting, opts.Ended, opts.Open, opts.Readers, opts.TextBytes) > 0, "the counts and the size must be positive")
	}, opts.Log)
	if err != nil {
		return RunRecoveryReport{}, err
	}
	defer e.close(&err)
	b := &runRecovery{env: e, opts: opts, servers: []string{Statuswire}, binaries: map[string]string{Statuswire: opts.Statuswire, Before: opts.Before}}
	if opts.Before != "" {
		b.servers = []string{Before, Statuswire}
	}
	for _, row := range opts.Rows {
		switch row {
		case "waiting":
			err = b.restart(ctx, row, opts.Waiting, `"op":"ask","question":"q","text":"Go on?"`)
		case "ended":
			err = b.restart(ctx, row, opts.Ended, `"op":"end","state":"completed"`)
		case "failover":
			err = b.forEachServer(ctx, b.failover)
		case "readers":
			err = b.forEachServer(ctx, b.readers)
		default:
			err = require(false, "unknown row")
		}
		e.stop()
		if err != nil {
			return b.report, fmt.Errorf("%s: %w", row, err)
		}
	}
	return b.report, nil
}

func (b *runRecovery) forEachServer(ctx context.Context, measure func(context.Context, string) error) error {
	for _, name := range b.servers {
		if err := measure(ctx, name); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		b.stop()
	}
	return nil
}

// restart fills one store with the oldest binary, and starts each binary on a copy. Every run gets
// a delta, and then a request with the given fields.
func (b *runRecovery) restart(ctx context.Context, row string, runs int, fields string) error {
	count := min(runs, restartConversations)
	filled := b.newStatuswire(row, b.binaries[b.servers[0]], count)
	if err := filled.start(""); err != nil {
		return err
	}
	if err := filled.importConversations(ctx, privateConversations(count, count)); err != nil {
		return err
	}
	err := loadtest.ForEach(ctx, runs, setUpWorkers, func(ctx context.Context, i int) error {
		c := i % count
		run := fmt.Sprint("run", i)
		return cmp.Or(filled.startRun(ctx, c, run), filled.appendToRun(ctx, c, run, 0, "The beginning of an answer."), filled.requestOnRun(ctx, c, run, fields))
	})
	filled.close()
	if err != nil {
		return err
	}
	// The newest goes first: a run costs less once it has been over for two minutes.
	for i := len(b.servers) - 1; i >= 0; i-- {
		name := b.servers[i]
		s := b.newStatuswire(row+"-"+name, b.binaries[name], count)
		if err := runProgram(ctx, "cp", "-a", filled.dir, s.dir); err != nil {
			return err
		}
		startedAt := time.Now()
		if err := s.launch(); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		err := s.requestOnRun(ctx, 0, "run0", `"op":"get"`)
		cpu, cpuErr := s.child.cpu()
		rss, rssErr := s.child.rss()
		b.report.Restarts = append(b.report.Restarts, RunRestart{name, fmt.Sprint(runs, " ", row, " runs"), cpu, time.Since(startedAt), rss})
		s.close()
		if err := cmp.Or(err, cpuErr, rssErr, os.RemoveAll(s.dir)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// requestReply returns the reply to a NATS request, or the error that it holds.
func requestReply(ctx context.Context, nc *nats.Conn, subject string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	reply, err := nc.RequestWithContext(ctx, subject, body)
	if err != nil {
		return nil, err
	}
	if serverErr := status.ErrorOf(reply.Data); serverErr != nil {
		return nil, serverErr
	}
	return reply.Data, nil
}

func (s *statuswireServer) requestOnRun(ctx context.Context, conversation int, run, fields string) error {
	subject := status.Subject(status.ConversationID(conversationOf(conversation)), status.RunRequests)
	_, err := requestReply(ctx, s.nc, subject, fmt.Appendf(nil, `{"run":%q,%s}`, run, fields))
	return err
}

func (s *statuswireServer) appendToRun(ctx context.Context, conversation int, run string, id int, text string) error {
	_, err := requestReply(ctx, s.nc, subjectOf(conversation), fmt.Appendf(nil, `{"run":%q,"append":"answer","id":"%d","text":%q}`, run, id, text))
	return err
}
