package bench

import (
	"context"
	"fmt"
	"time"
)

// tokensTarget is one row of the tokens benchmark. The rows of a server share its process and
// its readers, and each has its own runs.
type tokensTarget struct {
	tokensRow
	process *process
	readers *textReaders
	write   tokenWorker
}

func (t *tokensTarget) String() string { return t.server + ", " + t.via }

// RunTokens measures the server's CPU time per token of streamed text, with one message per token
// and with the worker libraries, which merge tokens.
func RunTokens(ctx context.Context, opts TokensOptions) (report TokensReport, err error) {
	report.opts = opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	targets, err := e.startTokensTargets(ctx, opts)
	if err != nil {
		return report, err
	}
	count := max(1, int(opts.Duration.Seconds()*float64(opts.Rate)))
	for _, t := range targets {
		if err := t.deliver(ctx, opts, max(1, count/6)); err != nil {
			return report, fmt.Errorf("%s, warm-up: %w", t, err)
		}
	}
	if err := sleep(ctx, textSaveDelay); err != nil {
		return report, err
	}
	err = runRounds(targets, 0, opts.Rounds, func(t *tokensTarget, round int) error {
		m, err := t.measure(ctx, opts, count)
		e.logf("round %d %s %+v", round+1, t, m)
		t.rounds = append(t.rounds, m)
		return err
	})
	for _, t := range targets {
		report.rows = append(report.rows, t.tokensRow)
	}
	return report, err
}

func (e *env) startTokensTargets(ctx context.Context, opts TokensOptions) (targets []*tokensTarget, err error) {
	workers := map[string][]string{Statuswire: {viaNATS, viaBufferedPart}}
	if opts.NPM != "" {
		workers[Statuswire] = append(workers[Statuswire], viaNPM)
	}
	if opts.Before != "" {
		workers[Before] = []string{viaNATS, viaBufferedPart}
	}
	if opts.Centrifugo != "" {
		workers[Centrifugo] = []string{viaBatchAPI}
	}
	// The rate only selects Centrifugo's batch API, which keeps the order of a channel.
	row := Row{Sockets: opts.Runs, Subjects: opts.Runs, Rate: batchRate}
	for _, name := range []string{Centrifugo, Statuswire, Before} {
		if workers[name] == nil {
			continue
		}
		s, err := e.startServer(ctx, name, Options{Row: row, Statuswire: opts.Statuswire, Before: opts.Before, Centrifugo: opts.Centrifugo})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		readers, err := e.startTextReaders(ctx, row, "", nil, s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		for _, via := range workers[name] {
			t := &tokensTarget{tokensRow: tokensRow{server: name, via: via}, process: s.process(), readers: readers}
			if t.write, err = e.startTokenWorker(ctx, s, via, opts); err != nil {
				return nil, fmt.Errorf("%s: %w", t, err)
			}
			targets = append(targets, t)
		}
	}
	return targets, nil
}

// deliver writes count tokens to each run, and waits until the readers have them.
func (t *tokensTarget) deliver(ctx context.Context, opts TokensOptions, count int) error {
	ctx, cancel := context.WithTimeout(ctx, 10*opts.Duration+deliveryTimeout)
	defer cancel()
	if err := t.write(ctx, t.readers.expected, count); err != nil {
		return err
	}
	return t.readers.await(ctx, count)
}

func (t *tokensTarget) measure(ctx context.Context, opts TokensOptions, count int) (m tokensRound, err error) {
	tokens := float64(count * opts.Runs)
	t.readers.messages.Store(0)
	used, err := t.process.measure(func() error {
		start := time.Now()
		err := t.deliver(ctx, opts, count)
		m.rate = tokens / time.Since(start).Seconds()
		if err != nil || t.server == Centrifugo {
			return err
		}
		return sleep(ctx, textSaveDelay)
	})
	m.cpuMicros = micros(used.cpu) / tokens
	m.perMessage = tokens / float64(t.readers.messages.Load())
	m.others = used.others + used.stolen
	return m, err
}
