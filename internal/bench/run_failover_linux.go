package bench

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/status"
)

const (
	// failoverDeltas is how many deltas each run has. All but the last are saved as chunks.
	failoverDeltas  = 3
	failoverTimeout = 2 * time.Minute
	failoverProbe   = 50 * time.Millisecond
)

// failover kills the leader of STATUS. Once one run accepts a delta again, all others write at once.
func (b *runRecovery) failover(ctx context.Context, name string) error {
	nodes, err := b.startCluster(ctx, b.binaries[name], 3)
	if err != nil {
		return err
	}
	defer nodes.discard()
	const firstConversation = 2 // after those of startCluster
	open := b.opts.Open
	if err := nodes[0].importConversations(ctx, privateConversations(firstConversation+open, open)[firstConversation:]); err != nil {
		return err
	}
	leads, err := nodes[0].awaitLeader(ctx, "STATUS", -1)
	if err != nil {
		return err
	}
	s := nodes[(leads+1)%len(nodes)]
	forEachRun := func(workers int, f func(ctx context.Context, c int) error) error {
		return loadtest.ForEach(ctx, open, workers, func(ctx context.Context, i int) error {
			return untilAccepted(ctx, requestTimeout, func(ctx context.Context) error { return f(ctx, firstConversation+i) })
		})
	}
	write := func(id int) func(context.Context, int) error {
		return func(ctx context.Context, c int) error { return s.appendToRun(ctx, c, "run", id, " token") }
	}
	err = forEachRun(setUpWorkers, func(ctx context.Context, c int) error { return s.startRun(ctx, c, "run") })
	for id := 1; id <= failoverDeltas && err == nil; id++ {
		if err = forEachRun(setUpWorkers, write(id)); err == nil && id < failoverDeltas {
			err = sleep(ctx, textSaveDelay)
		}
	}
	if err = cmp.Or(err, nodes[leads].child.cmd.Process.Kill()); err != nil {
		return err
	}
	killedAt := time.Now()
	result := RunFailover{Server: name, Open: open}
	var probes errgroup.Group
	probe := func(elapsed *time.Duration, f func(context.Context) error) {
		probes.Go(func() error {
			defer func() { *elapsed = time.Since(killedAt) }()
			return untilAccepted(ctx, 2*failoverProbe, f)
		})
	}
	probe(&result.Plain, func(ctx context.Context) error {
		_, err := requestReply(ctx, s.nc, subjectOf(0), []byte(`{"text":"plain"}`))
		return err
	})
	probes.Go(func() error {
		_, err := s.awaitLeader(ctx, "RUNS", leads)
		result.Elected = time.Since(killedAt)
		return err
	})
	probe(&result.FirstRun, func(ctx context.Context) error { return write(failoverDeltas+1)(ctx, firstConversation) })
	if err := probes.Wait(); err != nil {
		return err
	}
	err = forEachRun(open, write(failoverDeltas+1))
	result.Every = time.Since(killedAt)
	b.report.Failovers = append(b.report.Failovers, result)
	return err
}

// untilAccepted repeats a request while it times out or fails temporarily.
func untilAccepted(ctx context.Context, timeout time.Duration, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, failoverTimeout)
	defer cancel()
	retryable := func(err error) bool {
		if leader.IsNoReply(err) {
			return true
		}
		rejection, ok := errors.AsType[*status.Error](err)
		return ok && rejection.Retryable()
	}
	_, err := leader.Retry(ctx, leader.Policy{Timeout: timeout, Delay: failoverProbe, Retryable: retryable},
		func(ctx context.Context) (struct{}, error) { return struct{}{}, request(ctx) })
	return err
}

// awaitLeader returns the index of the node that leads a stream, once that is not the given one.
func (s *statuswireServer) awaitLeader(ctx context.Context, stream string, not int) (index int, err error) {
	nc, err := s.connectWithKey("system", nats.CustomInboxPrefix("_INBOX_system"))
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	err = untilAccepted(ctx, requestTimeout, func(ctx context.Context) error {
		var jsz struct{ Data natsserver.JSInfo }
		reply, err := requestReply(ctx, nc, "$SYS.REQ.SERVER."+nc.ConnectedServerId()+".JSZ", []byte(`{"accounts":true,"streams":true}`))
		if err = cmp.Or(err, json.Unmarshal(reply, &jsz)); err != nil {
			return err
		}
		for _, account := range jsz.Data.AccountDetails {
			for _, detail := range account.Streams {
				if detail.Name != stream || detail.Cluster == nil {
					continue
				}
				number, _ := strconv.Atoi(strings.TrimPrefix(detail.Cluster.Leader, "n"))
				if index = number - 1; index >= 0 && index != not {
					return nil
				}
			}
		}
		return status.ErrUnavailable.Withf("%s has no new leader", stream)
	})
	return index, err
}
