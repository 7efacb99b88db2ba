package runs

import (
	"context"
	"errors"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/runs/state"
)

// Subjects between nodes.
const (
	StatusSubject  = "runs.status"  // account STATUS: statuses for the owner
	BatchSubject   = "runs.batch"   // account STATUS: several of those in one message
	requestSubject = "runs.request" // account STATE
	electedSubject = "runs.elected" // account STATE: there is a new owner
	lostSubject    = "runs.lost"    // account STATE: a delta that another node has dropped
	resetSubject   = "runs.reset"   // account STATE: the streams were replaced
)

// requestSubjects has the subjects on which the owner takes requests. Only nodes of release 0.9
// send on the first three. requestSubject is last, because it shows that the owner is available.
var requestSubjects = []string{"runs.job", "runs.conditional", "runs.extended", requestSubject}

// Reload makes the owner read the streams again, after they were replaced. It returns when the
// owner, on whichever node, has discarded its memory or failed to reply.
func (s *Service) Reload() {
	if o := s.latest.Load(); o != nil {
		o.resign()
	}
	if s.deps.Clustered {
		_, _ = s.deps.State.Request(resetSubject, nil, maxStall) // a stalled owner resigns by itself
	}
}

// Available reports whether some node owns the runs and has recovered them.
func (s *Service) Available() bool {
	if o := s.owner.Load(); o != nil {
		return o.ctx.Err() == nil
	}
	return s.deps.Clustered && s.deps.HasStateSubscriber(requestSubject)
}

func (s *Service) handleElected(*nats.Msg) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.abortRemote()
	s.remoteCtx, s.abortRemote = context.WithCancel(s.tasks.Context())
}

func (s *Service) loop() {
	for pause.UntilAligned(s.tasks.Done(), state.TickInterval) {
		o := s.owner.Load()
		if o == nil {
			if s.deps.IsLeader() {
				s.takeOver()
			}
			continue
		}
		if !o.confirmActive() {
			s.owner.Store(nil)
			o.close()
			continue
		}
		o.markTick()
		o.tick()
	}
	if o := s.owner.Swap(nil); o != nil {
		o.close()
	}
}

func (s *Service) takeOver() {
	o := newOwner(s)
	first := s.latest.Swap(o) == nil
	if err := s.beginTerm(o, first); err != nil {
		s.owner.Store(nil)
		o.fail(err)
		o.close()
		pause.For(s.tasks.Done(), 5*state.TickInterval)
	}
}

// beginTerm recovers the runs, and lets the owner serve them. first is true for the first term of the process.
func (s *Service) beginTerm(o *owner, first bool) error {
	peers := &forwarded{service: s, owner: o}
	if s.deps.Clustered {
		if err := peers.announce(); err != nil {
			return err
		}
	}
	if err := o.recover(first); err != nil {
		return err
	}
	o.markTick()
	s.owner.Store(o)
	if !s.deps.Clustered {
		return nil
	}
	var err error
	for _, subject := range requestSubjects {
		err = errors.Join(err, o.subscribe(s.deps.State, subject, peers.handleRequest))
	}
	return err
}
