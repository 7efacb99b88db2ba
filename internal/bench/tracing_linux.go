package bench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// tracedPublisher sends every status with a traceparent of its own, 1 % of them sampled.
type tracedPublisher struct{ *statuswireServer }

func (s tracedPublisher) publish(number int, payload []byte) error {
	flags := 0
	if number%100 == 0 {
		flags = 1
	}
	parent := fmt.Sprintf("00-%016x%016x-%016x-%02x", rand.Uint64(), rand.Uint64(), number+1, flags)
	m := &nats.Msg{Subject: subjectOf(number % s.subjects), Header: nats.Header{"traceparent": {parent}}, Data: payload}
	_, err := s.js.PublishMsgAsync(m, jetstream.WithStallWait(stallTimeout))
	return err
}

// RunTracing measures the cost of tracing. Each server is charged all its CPU time since the
// warm-up, because it still exports spans while the next server is measured. RunTracing removes
// the OTEL_* variables from the environment of this process.
func RunTracing(ctx context.Context, opts Options) (report TracingReport, err error) {
	opts.Servers = []string{Statuswire}
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	var exported atomic.Int64
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		exported.Add(n)
	}))
	e.onStop(collector.Close)

	var targets []*target
	collectors := map[string]string{"sampled": collector.URL}
	for _, name := range []string{Before, "off", "sampled"} {
		if opts.binary(name) == "" {
			continue
		}
		s, err := e.startWithCollector(ctx, name, opts, collectors[name])
		if err != nil {
			return report, fmt.Errorf("%s: %w", name, err)
		}
		targets = append(targets, newTarget(name, tracedPublisher{s}, opts.Row))
	}
	total, err := e.measureTotalCPU(ctx, targets, opts)
	e.stop() // the servers export their remaining spans
	report = TracingReport{Row: opts.Row, Statuses: opts.Rounds * opts.Row.messagesIn(opts.Duration), ExportedBytes: exported.Load()}
	statuses := time.Duration(max(1, report.Statuses))
	report.Before = total[Before] / statuses
	report.Off = total["off"] / statuses
	report.Sampled = total["sampled"] / statuses
	return report, cmp.Or(err, require(report.ExportedBytes > 0, "the collector received no spans"))
}

// startWithCollector starts a server that exports spans to the collector. If collector is "",
// tracing is off.
func (e *env) startWithCollector(ctx context.Context, serverName string, opts Options, collector string) (*statuswireServer, error) {
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "OTEL_") {
			os.Unsetenv(name)
		}
	}
	if collector != "" {
		const name = "OTEL_EXPORTER_OTLP_ENDPOINT"
		if err := os.Setenv(name, collector); err != nil {
			return nil, err
		}
		defer os.Unsetenv(name)
	}
	return e.startStatuswire(ctx, serverName, opts)
}

// measureTotalCPU runs all rounds and returns each server's CPU time since the warm-up, by name.
func (e *env) measureTotalCPU(ctx context.Context, targets []*target, opts Options) (map[string]time.Duration, error) {
	if err := e.openAllSockets(ctx, targets); err != nil {
		return nil, err
	}
	total := map[string]time.Duration{}
	addCPU := func(sign time.Duration) error {
		for _, t := range targets {
			cpu, err := t.server.process().cpu()
			if err != nil {
				return err
			}
			total[t.result.Name] += sign * cpu
		}
		return nil
	}
	err := runRounds(targets, warmUpRound, opts.Rounds, func(t *target, round int) error {
		if t == targets[0] && round == 0 {
			if err := addCPU(-1); err != nil {
				return err
			}
		}
		return e.measureDelivery(ctx, t, opts, round)
	})
	return total, errors.Join(err, addCPU(1))
}
