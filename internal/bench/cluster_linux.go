package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/platform/keys"
)

const (
	clusterUser = "reader"
	// propagationDelay is enough time for a subscription to reach all nodes.
	propagationDelay = 500 * time.Millisecond
)

// RunCluster alternately measures a single node and a cluster on the same machine.
func RunCluster(ctx context.Context, opts ClusterOptions) (report ClusterReport, err error) {
	report.Options = opts
	e, err := newEnv(opts.Validate, opts.Log)
	if err != nil {
		return report, err
	}
	defer e.close(&err)
	if opts.Before != "" {
		err = e.compareClusters(ctx, &report)
		return report, err
	}
	var setups [2]cluster
	for i, size := range []int{1, opts.Nodes} {
		if setups[i], err = e.startCluster(ctx, opts.Statuswire, size); err != nil {
			return report, fmt.Errorf("%d nodes: %w", size, err)
		}
	}
	for range opts.Rounds {
		for i, rounds := range []*[]ClusterRound{&report.One, &report.Cluster} {
			round, err := setups[i].measure(ctx, opts)
			if err != nil {
				return report, fmt.Errorf("%d nodes: %w", len(setups[i]), err)
			}
			*rounds = append(*rounds, round)
		}
	}
	return report, nil
}

// cluster is one or more nodes. The publisher uses the first.
type cluster []*statuswireServer

// startCluster starts nodes with the built-in nats.conf and the same keys. It creates conversation
// 0 for measuring latency and conversation 1 for measuring throughput.
func (e *env) startCluster(ctx context.Context, binary string, size int) (cluster, error) {
	return e.startClusterWith(ctx, binary, size, "", conversations(2, func(int) []string { return []string{clusterUser} }))
}

// startClusterWith is like startCluster, with the given settings and conversations.
func (e *env) startClusterWith(ctx context.Context, binary string, size int, settings string, all []directory.Conversation) (_ cluster, err error) {
	nodes := make(cluster, size)
	routes := make([]string, size)
	for i := range nodes {
		nodes[i] = e.newStatuswire(fmt.Sprintf("node%d-of-%d", i+1, size), binary, len(all))
		if routes[i], err = freeAddress(); err != nil {
			return nil, err
		}
	}
	for i, s := range nodes {
		if err := s.configure(settings); err != nil {
			return nil, err
		}
		if i == 0 {
			_, err = keys.Load(s.dir)
		} else {
			err = copyKeys(keys.Dir(nodes[0].dir), keys.Dir(s.dir))
		}
		if err == nil && size > 1 {
			s.natsConf = filepath.Join(s.dir, "nats.conf")
			err = os.WriteFile(s.natsConf, fmt.Appendf(nil, "server_name: n%d\ncluster { name: bench, listen: %q, routes: [\"nats://%s\"] }\n",
				i+1, routes[i], strings.Join(routes, `", "nats://`)), 0o600)
		}
		if err != nil {
			return nil, err
		}
	}
	// A new cluster becomes ready only when all nodes are running.
	if err := loadtest.ForEach(ctx, size, size, func(ctx context.Context, i int) error { return nodes[i].launchContext(ctx) }); err != nil {
		return nil, err
	}
	return nodes, nodes[0].importConversations(ctx, all)
}

// copyKeys copies the files of a directory into a new one that only the owner can read.
func copyKeys(from, to string) error {
	files, err := os.ReadDir(from)
	err = cmp.Or(err, os.Mkdir(to, 0o700))
	for _, f := range files {
		text, readErr := os.ReadFile(filepath.Join(from, f.Name()))
		err = cmp.Or(err, readErr, os.WriteFile(filepath.Join(to, f.Name()), text, 0o600))
	}
	return err
}

func (c cluster) measure(ctx context.Context, opts ClusterOptions) (round ClusterRound, err error) {
	if round.Same, round.Other, err = c.measureLatency(ctx, opts); err != nil {
		return round, err
	}
	round.Rates = make([]float64, len(opts.Outstanding))
	for i, outstanding := range opts.Outstanding {
		if round.Rates[i], err = c.measureThroughput(ctx, opts.Duration, outstanding); err != nil {
			break
		}
	}
	return round, err
}

// measureLatency returns the latency to a client of the first node, and to clients of the others.
func (c cluster) measureLatency(ctx context.Context, opts ClusterOptions) (same, other Percentiles, err error) {
	count := int(opts.Duration.Seconds() * float64(opts.Rate))
	start := time.Now()
	sentAt := make([]atomic.Int64, count) // relative to start
	arrived := make([]chan time.Duration, len(c))
	for i, node := range c {
		arrived[i] = make(chan time.Duration, 2*count) // a client may receive a status twice
		nc, err := node.connectAs(clusterUser, nats.NoReconnect(), nats.Timeout(requestTimeout))
		if err != nil {
			return same, other, err
		}
		defer nc.Close()
		_, err = nc.Subscribe(subjectOf(0), func(m *nats.Msg) {
			var s struct{ Metadata struct{ Number int } }
			if json.Unmarshal(m.Data, &s) == nil && len(arrived[i]) < cap(arrived[i]) {
				arrived[i] <- time.Since(start) - time.Duration(sentAt[s.Metadata.Number].Load())
			}
		})
		if err = cmp.Or(err, nc.FlushTimeout(requestTimeout)); err != nil {
			return same, other, err
		}
	}
	if err := sleep(ctx, propagationDelay); err != nil {
		return same, other, err
	}
	err = onTicks(ctx, time.Second/time.Duration(opts.Rate), count, func(i int) error {
		sentAt[i].Store(int64(time.Since(start)))
		return c[0].publishOn(subjectOf(0), fmt.Appendf(nil, `{"text":"lone","metadata":{"Number":%d}}`, i))
	})
	if err != nil {
		return same, other, err
	}
	var latencies []time.Duration // those of the first node come first
	for i := range c {
		for received := range count {
			select {
			case d := <-arrived[i]:
				latencies = append(latencies, d)
			case <-time.After(requestTimeout):
				return same, other, fmt.Errorf("a client of node %d received only %d of %d statuses", i+1, received, count)
			}
		}
	}
	local := summarize(latencies[:count])
	remote := summarize(latencies[count:])
	return Percentiles{local.p50, local.p99}, Percentiles{remote.p50, remote.p99}, nil
}

// measureThroughput returns the acknowledged statuses per second of one publisher that keeps
// the given number of statuses in flight.
func (c cluster) measureThroughput(ctx context.Context, d time.Duration, outstanding int) (rate float64, err error) {
	p, err := newAsyncPublisher(c[0].nc, outstanding)
	if err != nil {
		return 0, err
	}
	payload := []byte(`{"text":"one of many","timestamp":"2024-01-19T12:00:00Z"}`)
	published := 0
	start := time.Now()
	for ; time.Since(start) < d && ctx.Err() == nil; published++ {
		if outstanding == 1 {
			_, err = p.js.Publish(ctx, subjectOf(1), payload)
		} else {
			_, err = p.js.PublishAsync(subjectOf(1), payload, jetstream.WithStallWait(requestTimeout))
		}
		if err != nil {
			return 0, err
		}
	}
	err = p.flush(ctx)
	return float64(published) / time.Since(start).Seconds(), err
}
