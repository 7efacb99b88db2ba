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
	"path/filepath"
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
	_, err := s.js.PublishMsgAsync(m, jetstream.WithStallWait(10*time.Second))
	return err
}

// RunTracing measures the cost of tracing. The servers take turns, and each is charged all its
// CPU time since the warm-up, because spans are exported after a turn has ended. It removes the
// OTEL_* variables from this process.
func RunTracing(ctx context.Context, opts Options) (_ TracingReport, err error) {
	opts.Servers, opts.Log = []string{Statuswire}, cmp.Or(opts.Log, io.Discard)
	if err := opts.Validate(); err != nil {
		return TracingReport{}, err
	}
	dir, remove, err := scratch()
	if err != nil {
		return TracingReport{}, err
	}
	defer remove(&err)
	var exported atomic.Int64
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body)
		exported.Add(n)
	}))
	defer collector.Close()

	report := TracingReport{Row: opts.Row, Statuses: opts.Rounds * int(float64(opts.Row.Rate)*opts.Duration.Seconds())}
	var bouts []*target
	var costs []*time.Duration
	closeAll := func() {
		for _, b := range bouts {
			b.close()
		}
		bouts = nil
	}
	defer closeAll()
	for _, v := range []struct {
		name, binary, collector string
		cost                    *time.Duration
	}{
		{Before, opts.Before, "", &report.Before},
		{"off", opts.Statuswire, "", &report.Off},
		{"sampled", opts.Statuswire, collector.URL, &report.Sampled},
	} {
		if v.binary == "" {
			continue
		}
		s, err := startExporting(ctx, opts, v.binary, filepath.Join(dir, v.name), v.collector)
		if err != nil {
			return report, fmt.Errorf("%s: %w", v.name, err)
		}
		bouts, costs = append(bouts, &target{name: v.name, server: tracedPublisher{s}, start: time.Now()}), append(costs, v.cost)
	}
	total, err := totalCPU(ctx, bouts, opts)
	if err != nil {
		return report, err
	}
	for i, cost := range costs {
		*cost = total[i] / time.Duration(max(1, report.Statuses))
	}
	closeAll() // exports the rest
	if report.ExportedBytes = exported.Load(); report.ExportedBytes == 0 {
		return report, errors.New("the collector received no spans")
	}
	return report, nil
}

// startExporting starts a server that exports to the collector, or with tracing off if that is "".
func startExporting(ctx context.Context, opts Options, binary, dir, collector string) (*statuswireServer, error) {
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
	return startStatuswire(ctx, opts, binary, dir)
}

// totalCPU runs all rounds and returns each server's CPU time from the end of the warm-up.
func totalCPU(ctx context.Context, bouts []*target, opts Options) ([]time.Duration, error) {
	if _, err := openAll(ctx, bouts, opts); err != nil {
		return nil, err
	}
	total := make([]time.Duration, len(bouts))
	addCPU := func(sign time.Duration) error {
		for i, b := range bouts {
			cpu, err := b.server.process().cpu()
			if err != nil {
				return err
			}
			total[i] += sign * cpu
		}
		return nil
	}
	turns := Report{Servers: make([]ServerReport, len(bouts))}
	err := inTurns(bouts, opts.Rounds, func(i, round int) error {
		if i == 0 && round == 0 {
			if err := addCPU(-1); err != nil {
				return err
			}
		}
		return turns.measure(ctx, bouts[i], i, round, opts)
	})
	return total, errors.Join(err, addCPU(1))
}
