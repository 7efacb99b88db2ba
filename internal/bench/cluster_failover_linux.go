package bench

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// stallWindow is how long delivery is watched after the kill. It covers two elections.
const stallWindow = 20 * time.Second

// compareClusters measures a new cluster of each binary in turn.
func (e *env) compareClusters(ctx context.Context, report *ClusterReport) error {
	opts := report.Options
	for range opts.Rounds {
		for i, binary := range []string{opts.Before, opts.Statuswire} {
			round, err := e.measureFailover(ctx, binary, opts)
			if err != nil {
				return fmt.Errorf("%s: %w", binary, err)
			}
			e.logf("%s: %+v", binary, round)
			report.failovers[i] = append(report.failovers[i], round)
		}
	}
	return nil
}

func (e *env) measureFailover(ctx context.Context, binary string, opts ClusterOptions) (round failoverRound, err error) {
	nodes, err := e.startCluster(ctx, binary, opts.Nodes)
	if err != nil {
		return round, err
	}
	defer nodes.discard()
	if round.same, round.other, err = nodes.measureLatency(ctx, opts); err != nil {
		return round, err
	}
	if round.idleCores, err = nodes.measureIdle(ctx, opts.Duration); err != nil {
		return round, err
	}
	round.stall, err = nodes.measureStall(ctx)
	return round, err
}

// discard kills the nodes, because a graceful stop is slow without a quorum. It removes their
// directories, which the next cluster uses again.
func (c cluster) discard() {
	for _, s := range c {
		_ = s.child.cmd.Process.Kill()
		s.close()
		_ = os.RemoveAll(s.dir)
	}
}

// measureIdle returns the cores that all nodes use together.
func (c cluster) measureIdle(ctx context.Context, d time.Duration) (cores float64, err error) {
	if len(c) == 0 {
		return 0, sleep(ctx, d)
	}
	// The measurements are nested, so that all cover the same time.
	used, err := c[0].child.measure(func() (err error) {
		cores, err = c[1:].measureIdle(ctx, d)
		return err
	})
	return cores + used.cores(), err
}

// measureStall kills the leader of STATUS. It returns the longest time without a delivery to a
// client of another node.
func (c cluster) measureStall(ctx context.Context) (stall time.Duration, err error) {
	leads, err := c[0].awaitLeader(ctx, "STATUS", -1)
	if err != nil {
		return 0, err
	}
	survivors := slices.Delete(slices.Clone(c), leads, leads+1)
	var mu sync.Mutex // guards arrivals
	arrivals := make([][]time.Time, len(survivors))
	for i, node := range survivors {
		nc, err := node.connectAs(clusterUser, nats.ReconnectWait(failoverProbe), nats.MaxReconnects(-1))
		if err != nil {
			return 0, err
		}
		defer nc.Close()
		_, err = nc.Subscribe(subjectOf(0), func(*nats.Msg) {
			mu.Lock()
			defer mu.Unlock()
			arrivals[i] = append(arrivals[i], time.Now())
		})
		if err = cmp.Or(err, nc.FlushTimeout(requestTimeout)); err != nil {
			return 0, err
		}
	}
	if err = cmp.Or(sleep(ctx, propagationDelay), c[leads].child.cmd.Process.Kill()); err != nil {
		return 0, err
	}
	killedAt := time.Now()
	publisher := survivors[0].nc
	inbox := publisher.NewInbox() // nobody reads the replies: the next status serves as the retry
	err = onTicks(ctx, failoverProbe, int(stallWindow/failoverProbe), func(int) error {
		return publisher.PublishRequest(subjectOf(0), inbox, []byte(`{"text":"after the kill"}`))
	})
	if err != nil {
		return 0, err
	}
	mu.Lock()
	defer mu.Unlock()
	for _, times := range arrivals {
		last := killedAt
		for _, next := range append(times, time.Now()) {
			stall = max(stall, next.Sub(last))
			last = next
		}
	}
	return stall, nil
}
