package engine

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/cluster/leader"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

const (
	// replicaCheckInterval is how often a node compares its replicas with the leaders', and the
	// timeout for a leader's reply. replicaStartupCheckInterval applies while Start waits for
	// the result.
	replicaCheckInterval        = 2 * time.Second
	replicaStartupCheckInterval = 100 * time.Millisecond
)

// Copies returns an error while one of this node's stream replicas is missing or behind. It
// answers from memory, and always returns nil on a standalone server or an edge.
func (e *Engine) Copies() error {
	if watch := e.replicas.Load(); watch != nil {
		return watch.Err()
	}
	return nil
}

// watchReplicas keeps Copies up to date until Stop. It returns once all replicas are current,
// or after timeout.
func (e *Engine) watchReplicas(ctx context.Context, all []stream, timeout time.Duration) error {
	c, closeConns, err := e.clients()
	if err != nil {
		return err
	}
	c.reads.Conn().Close() // not needed here
	watch := newReplicaWatch(all, func(ctx context.Context, s stream) replicaSample {
		if s.account == natsconf.AccountStatus {
			return e.sampleReplica(ctx, c.status, s)
		}
		return e.sampleReplica(ctx, c.state, s)
	})
	e.replicas.Store(watch)
	for end := time.Now().Add(timeout); ; {
		watch.Check(ctx)
		if watch.Err() == nil || time.Now().After(end) || e.tasks.Context().Err() != nil || !pause.For(ctx.Done(), replicaStartupCheckInterval) {
			break
		}
	}
	e.tasks.Go(func() { // Stop closes the connections too
		defer closeConns()
		for failed := false; ; watch.Check(e.tasks.Context()) {
			err := watch.Err()
			switch {
			case err != nil && !failed:
				e.logger.Warn("not ready: a stream replica is missing or behind", "error", err)
			case err == nil && failed:
				e.logger.Info("all stream replicas on this node are up to date")
			}
			failed = err != nil
			if !pause.For(e.tasks.Done(), replicaCheckInterval) {
				return
			}
		}
	})
	return ctx.Err()
}

// sampleReplica reads the leader's state of a stream, and then that of the local replica.
func (e *Engine) sampleReplica(ctx context.Context, js jetstream.JetStream, s stream) replicaSample {
	srv, err := e.dialableServer()
	if err != nil {
		return replicaSample{}
	}
	ctx, cancel := context.WithTimeout(ctx, replicaCheckInterval)
	defer cancel()
	stream, err := js.Stream(ctx, s.name)
	if err != nil {
		return replicaSample{}
	}
	info := stream.CachedInfo()
	if info.Cluster == nil || !leader.Replied(info.Cluster) {
		return replicaSample{}
	}
	sample := replicaSample{LeaderReplied: true, LeaderSeq: info.State.LastSeq}
	sample.LocalSeq, sample.Fault = localReplica(srv, s)
	if sample.Fault == replicaUnassigned {
		connected := connectedNodes(srv)
		holders := 1
		for _, peer := range info.Cluster.Replicas {
			if _, up := connected[status.SafeToken(peer.Name)]; up && peer.Current {
				holders++
			}
		}
		sample.Surplus = holders >= e.conf.Replicas()
	}
	return sample
}
