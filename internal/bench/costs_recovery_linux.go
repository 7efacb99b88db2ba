package bench

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/cli/loadtest"
)

// leaveWaiting leaves a waiting run in each conversation, and then publishes the later statuses there.
func (r *costRow) leaveWaiting(ctx context.Context, s *statuswireServer) error {
	err := loadtest.ForEach(ctx, r.opts.Waiting, setUpWorkers, func(ctx context.Context, c int) error {
		return untilAccepted(ctx, requestTimeout, func(ctx context.Context) error {
			return cmp.Or(s.startRun(ctx, c, "run"), s.appendToRun(ctx, c, "run", 0, "The beginning of an answer."),
				s.requestOnRun(ctx, c, "run", `"op":"ask","question":"q","text":"Go on?"`))
		})
	})
	for i := 0; i < r.opts.Later && err == nil; i++ {
		err = cmp.Or(s.publishOn(subjectOf(i%r.opts.Waiting), appendStatus(nil, 0, i)), ctx.Err())
	}
	return cmp.Or(err, s.flush(ctx))
}

func (r *costRow) describeWaiting(event string) string {
	return fmt.Sprintf("%s with %d waiting runs and %d later statuses", event, r.opts.Waiting, r.opts.Later)
}

// restart ends the server right after the last status, and measures the next start.
func (r *costRow) restart(ctx context.Context) error {
	for _, event := range []string{"restart", "kill -9"} {
		s, err := r.startWithConversations(ctx, "", r.opts.Waiting)
		if err == nil {
			err = r.leaveWaiting(ctx, s)
		}
		if err == nil && event != "restart" {
			err = s.child.cmd.Process.Kill()
		}
		if err != nil {
			return err
		}
		s.close()
		if err := s.launch(); err != nil {
			return err
		}
		err = s.requestOnRun(ctx, 0, "run", `"op":"get"`)
		cpu, cpuErr := s.child.cpu()
		s.close()
		if cmp.Or(err, cpuErr) != nil {
			return cmp.Or(err, cpuErr)
		}
		r.addTime(r.describeWaiting(event), "CPU of the start", cpu)
	}
	return nil
}

// failover kills the leader of STATUS, and measures how long text waits once both streams have a
// leader again. The elections take a random time.
func (r *costRow) failover(ctx context.Context) error {
	nodes, err := r.startCluster(ctx, r.binary, 3)
	if err != nil {
		return err
	}
	defer func() {
		for _, s := range nodes {
			s.kill() // without a quorum, a graceful stop is slow
		}
	}()
	leads, err := nodes[0].awaitLeader(ctx, "STATUS", -1)
	if err != nil {
		return err
	}
	s := nodes[(leads+1)%len(nodes)]
	if err := s.importConversations(ctx, privateConversations(r.opts.Waiting, 1)); err != nil {
		return err
	}
	if err := cmp.Or(r.leaveWaiting(ctx, s), nodes[leads].child.cmd.Process.Kill()); err != nil {
		return err
	}
	for _, stream := range []string{"STATUS", "RUNS"} {
		if _, err := s.awaitLeader(ctx, stream, leads); err != nil {
			return err
		}
	}
	electedAt := time.Now()
	err = untilAccepted(ctx, 2*failoverProbe, func(ctx context.Context) error { return s.appendToRun(ctx, 0, "run", 1, " token") })
	r.addTime(r.describeWaiting("failover"), "first delta after the elections", time.Since(electedAt))
	return err
}
