package engine

import (
	"context"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

const (
	// compareEvery is how often a node compares its copies with the leaders', and how long it
	// waits for a leader's answer. While Start waits for the result it does so every compareSoon.
	compareEvery = 2 * time.Second
	compareSoon  = 100 * time.Millisecond
)

// Copies returns an error while a copy of a stream that this node should hold is missing or
// behind. It answers from memory, and is nil for a standalone server and for an edge.
func (e *Engine) Copies() error {
	if watch := e.copies.Load(); watch != nil {
		return watch.Err()
	}
	return nil
}

// watchCopies keeps Copies up to date until Stop. It returns once all copies are current, or
// after patience.
func (e *Engine) watchCopies(ctx context.Context, all []stream, patience time.Duration) error {
	c, hangUp, err := e.clients()
	if err != nil {
		return err
	}
	c.reads.Conn().Close() // not needed here
	watch := newReplicaWatch(all, func(ctx context.Context, s stream) replicaSample {
		if s.account == natsconf.AccountStatus {
			return e.compare(ctx, c.status, s)
		}
		return e.compare(ctx, c.state, s)
	})
	e.copies.Store(watch)
	for end := time.Now().Add(patience); ; {
		watch.Look(ctx)
		if watch.Err() == nil || time.Now().After(end) || e.tasks.Context().Err() != nil || !pause.For(ctx.Done(), compareSoon) {
			break
		}
	}
	e.tasks.Go(func() { // Stop closes the connections too
		defer hangUp()
		for failed := false; ; watch.Look(e.tasks.Context()) {
			err := watch.Err()
			switch {
			case err != nil && !failed:
				e.logger.Warn("not ready: a stream replica is missing or behind", "error", err)
			case err == nil && failed:
				e.logger.Info("all stream replicas on this node are up to date")
			}
			failed = err != nil
			if !pause.For(e.tasks.Done(), compareEvery) {
				return
			}
		}
	})
	return ctx.Err()
}

// compare asks the leader of a stream first, then looks at this node's copy.
func (e *Engine) compare(ctx context.Context, js jetstream.JetStream, s stream) replicaSample {
	srv, err := e.dialable()
	if err != nil {
		return replicaSample{}
	}
	ctx, cancel := context.WithTimeout(ctx, compareEvery)
	defer cancel()
	stream, err := js.Stream(ctx, s.name)
	if err != nil {
		return replicaSample{}
	}
	info := stream.CachedInfo()
	if info.Cluster == nil || info.Cluster.Leader == "" { // without a leader a follower may answer
		return replicaSample{}
	}
	sample := replicaSample{Answered: true, Leader: info.State.LastSeq}
	sample.Own, sample.Fault = localReplica(srv, s)
	if sample.Fault == replicaUnassigned {
		linked, holders := linkedTo(srv), 1
		for _, peer := range info.Cluster.Replicas {
			if _, up := linked[status.SafeToken(peer.Name)]; up && peer.Current {
				holders++
			}
		}
		sample.Surplus = holders >= e.conf.Replicas()
	}
	return sample
}
