package engine

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"
)

const (
	// lagTolerance is how long a previously current replica may be missing or behind before
	// that is reported. It is longer than an election, and than a follower's lag under load.
	lagTolerance = 15 * time.Second
	// currentLag is the lag within which a replica counts as current again.
	currentLag = 2 * time.Second
)

// replicaSample is one comparison of the local replica with the leader's.
type replicaSample struct {
	LeaderReplied bool
	LeaderSeq     uint64 // the leader's last sequence
	LocalSeq      uint64 // the replica's last sequence, read after the leader's
	// Fault is the reason why there is no usable replica, or "".
	Fault string
	// Surplus is true if the node need not hold a replica, because enough other nodes do.
	Surplus bool
}

// replicaWatch tracks whether a node's replicas are current. Under load a replica never equals
// the leader's, so it is compared with the leader's state at an earlier sample. It is safe for
// concurrent use.
type replicaWatch struct {
	streams []stream
	sample  func(context.Context, stream) replicaSample

	mu       sync.Mutex        // guards replicas
	replicas []replicaProgress // parallel to streams; replaced by Reset
}

// replicaProgress is the state of one replica.
type replicaProgress struct {
	problem   string    // why it is not current; "" if it is
	currentAt time.Time // the replica has everything the leader had at this time
	target    uint64    // the next sequence to reach
	targetAt  time.Time // when the leader had target; zero if there is no target
	misses    int       // consecutive samples that did not reach target
}

// newReplicaWatch returns a watch in which no replica is current until Check has sampled it.
func newReplicaWatch(streams []stream, sample func(context.Context, stream) replicaSample) *replicaWatch {
	w := &replicaWatch{streams: streams, sample: sample}
	w.Reset()
	return w
}

// Reset discards all samples. It is called when the server restarts.
func (w *replicaWatch) Reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.replicas = make([]replicaProgress, len(w.streams))
	for i := range w.replicas {
		w.replicas[i].problem = "has not been compared with the leader's yet"
	}
}

// Check samples every stream once. Calls must not overlap.
func (w *replicaWatch) Check(ctx context.Context) {
	w.mu.Lock()
	replicas := w.replicas // a sample from before a Reset must not count after it
	w.mu.Unlock()
	var sampling sync.WaitGroup
	for i, s := range w.streams {
		sampling.Go(func() {
			sample := w.sample(ctx, s)
			w.mu.Lock()
			defer w.mu.Unlock()
			replicas[i].add(sample, time.Now())
		})
	}
	sampling.Wait()
}

// Err returns an error that names the missing or lagging replicas, or nil.
func (w *replicaWatch) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var problems []string
	names := map[string][]string{}
	for i, c := range w.replicas {
		if c.problem == "" {
			continue
		}
		if names[c.problem] == nil {
			problems = append(problems, c.problem)
		}
		names[c.problem] = append(names[c.problem], w.streams[i].name)
	}
	if len(problems) == 0 {
		return nil
	}
	for i, problem := range problems {
		problems[i] = fmt.Sprintf("this node's copy of %s %s", strings.Join(names[problem], ", "), problem)
	}
	return errors.New(strings.Join(problems, "; "))
}

func (p *replicaProgress) add(s replicaSample, now time.Time) {
	if !s.LeaderReplied { // an election says nothing about the replica; package quorum reports a long one
		return
	}
	caughtUp := s.Fault == "" && s.LocalSeq >= s.LeaderSeq
	if s.Surplus || caughtUp {
		*p = replicaProgress{currentAt: now}
		return
	}
	problem := s.Fault
	if problem == "" {
		problem = fmt.Sprintf("is behind: it has sequence %d of %d", s.LocalSeq, s.LeaderSeq)
	}
	switch {
	case p.targetAt.IsZero():
		p.target = s.LeaderSeq
		p.targetAt = now
	case s.Fault == "" && s.LocalSeq >= p.target:
		recent := p.misses == 0 || now.Sub(p.targetAt) <= currentLag
		p.currentAt = p.targetAt
		p.target = s.LeaderSeq
		p.targetAt = now
		p.misses = 0
		if recent {
			p.problem = ""
			return
		}
	default:
		p.misses++
	}
	lagsTooLong := p.misses > 0 && now.Sub(p.currentAt) > lagTolerance
	if p.problem != "" || lagsTooLong {
		p.problem = problem
	}
}
