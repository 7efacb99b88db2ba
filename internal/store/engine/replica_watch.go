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
	// lagTolerance is how long a copy that was current may be missing or behind before it counts. It
	// is longer than an election, and than the lag of a follower under load.
	lagTolerance = 15 * time.Second
	// currentLag is the lag within which a copy counts as current again.
	currentLag = 2 * time.Second
)

// replicaSample is one comparison of a node's copy with the leader's.
type replicaSample struct {
	LeaderReplied bool   // the leader has answered
	LeaderSeq     uint64 // its last sequence
	LocalSeq      uint64 // the copy's last sequence, read after the leader's
	// Fault says why there is no usable copy; "" if there is one.
	Fault string
	// Surplus is true if the node need not hold a copy, because enough others do.
	Surplus bool
}

// replicaWatch tracks whether a node's copies are current. Under load a copy never equals the leader's,
// so it is compared with what the leader had at an earlier sample. Safe for concurrent use.
type replicaWatch struct {
	streams []stream
	sample  func(context.Context, stream) replicaSample

	mu       sync.Mutex        // guards copies
	replicas []replicaProgress // by index of streams; replaced by Reset
}

// replicaProgress is the state of one copy.
type replicaProgress struct {
	problem   string    // why it is not current; "" if it is
	currentAt time.Time // when the leader had what the copy is known to have
	target    uint64    // the sequence that it has yet to reach
	targetAt  time.Time // when the leader had target; zero if there is none
	misses    int       // samples in a row that did not reach target
}

// newReplicaWatch returns a watch for which no copy is current until Look has seen it.
func newReplicaWatch(streams []stream, sample func(context.Context, stream) replicaSample) *replicaWatch {
	w := &replicaWatch{streams: streams, sample: sample}
	w.Reset()
	return w
}

// Reset forgets what was seen, for a server that has been restarted.
func (w *replicaWatch) Reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.replicas = make([]replicaProgress, len(w.streams))
	for i := range w.replicas {
		w.replicas[i].problem = "has not been compared with the leader's yet"
	}
}

// Look samples every stream once. Calls must not overlap.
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

// Err names the copies that are missing or behind; nil if there is none.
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
	if !s.LeaderReplied { // an election says nothing about the copy; internal/cluster/quorum reports a long one
		return
	}
	if s.Surplus || s.Fault == "" && s.LocalSeq >= s.LeaderSeq {
		*p = replicaProgress{currentAt: now}
		return
	}
	problem := s.Fault
	if problem == "" {
		problem = fmt.Sprintf("is behind: it has sequence %d of %d", s.LocalSeq, s.LeaderSeq)
	}
	switch {
	case p.targetAt.IsZero():
		p.target, p.targetAt = s.LeaderSeq, now
	case s.Fault == "" && s.LocalSeq >= p.target:
		recent := p.misses == 0 || now.Sub(p.targetAt) <= currentLag
		p.currentAt, p.target, p.targetAt, p.misses = p.targetAt, s.LeaderSeq, now, 0
		if recent {
			p.problem = ""
			return
		}
	default:
		p.misses++
	}
	if p.problem != "" || p.misses > 0 && now.Sub(p.currentAt) > lagTolerance {
		p.problem = problem
	}
}
