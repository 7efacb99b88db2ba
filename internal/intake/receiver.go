package intake

import (
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
)

// maxTargets limits the cache of parsed subjects. The cache is cleared when it is full.
const maxTargets = 16 << 10

// receiver receives submissions in the connection's read loop.
type receiver struct {
	service    *Service
	handedOver chan struct{} // closed when it has all statuses that the Entrance has kept

	mu        sync.Mutex // guards the fields below
	stop      stopState
	closed    bool
	activeAt  time.Time // when submissions were last received, or taken from the backlog
	targets   map[string]*ingest.Target
	forwarder *forwarder
	linger    flow.Linger
	batch     int // submissions since the last call of idle
	machine
	throttle
}

// receive forwards an admitted, ordinary status at once if its worker has no unfinished submissions.
// Other statuses are queued for their worker. During a backlog all statuses are queued, because
// only the queue can reject them before the server closes the connection as a slow consumer.
//
// keptSince is when the Entrance received a status that it has kept, and otherwise zero.
func (in *receiver) receive(m *inproc.Msg, keptSince time.Time) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return
	}
	s := in.service
	p := &ingest.Published{Target: in.resolveTarget(m.Subject), Reply: m.Reply, Header: m.Header, Data: m.Data, ArrivedAt: keptSince}
	if len(p.Header) > 0 && keptSince.IsZero() { // only an age needs the time
		p.ArrivedAt = time.Now()
	}
	in.batch++
	if m.Backlog {
		s.opts.OnBacklog()
	}
	s.counts.received.Add(1)
	if !in.admitLocked(p, keptSince) {
		return
	}
	w := s.workerOf(p.Subject)
	// While statuses wait, the connection is too busy for the read loop to wait for a write.
	isBusy := m.Backlog || in.backlog.Len() > 0
	if isBusy || w.unfinished.Load() > 0 || in.mayBlock(p) {
		in.enqueueLocked(p, nil)
		return
	}
	if w.needsFlush { // a new write is ordered after the worker's nats.go publishes
		w.needsFlush = false
		in.forwarder.flush()
	}
	in.forwarder.forward(p, nil, noLookup)
}

// mayBlock reports whether a message could have to wait for the directory or for its run.
func (in *receiver) mayBlock(p *ingest.Published) bool {
	s := in.service
	return !s.knows(p.Target) || s.deps.Runs.MayWant(p.Conversation, p.Category, p.Data)
}

// enqueueLocked passes p to its worker.
func (in *receiver) enqueueLocked(p *ingest.Published, check ingest.SenderCheck) {
	s := in.service
	w := s.workerOf(p.Subject)
	in.forwarder.flush()
	s.window.Queued(costOf(p))
	w.needsFlush = true
	w.enqueued.Add(1)
	w.unfinished.Add(1)
	s.pendingBytes.Add(int64(sizeOf(p)))
	w.queue.push(p, check, nil)
}

// idle writes the statuses that receive has buffered, and then may let more accumulate.
func (in *receiver) idle() {
	in.mu.Lock()
	in.forwarder.flush()
	in.activeAt = time.Now()
	in.streamChecked = false
	lingers := in.linger.After(in.batch, in.activeAt) && in.backlog.Len() == 0
	in.batch = 0
	in.mu.Unlock()
	if lingers && in.hasOwnReadLoop() {
		time.Sleep(flow.LingerTime)
	}
}

// hasOwnReadLoop reports whether a pause of the receiver delays nothing but submissions.
func (in *receiver) hasOwnReadLoop() bool {
	nc := in.service.opts.Submissions
	return nc != in.service.nc && inproc.Tapped(nc)
}

// close makes later calls to receive no-ops, and waits until the workers have the backlog.
func (in *receiver) close() {
	in.mu.Lock()
	in.closed = true
	in.forwarder.flush()
	in.backlogChanged()
	in.mu.Unlock()
	pause.Wake(in.wake)
	<-in.drained
}

func (in *receiver) resolveTarget(subject []byte) *ingest.Target {
	if t := in.targets[string(subject)]; t != nil {
		return t
	}
	t := &ingest.Target{Subject: string(subject)}
	t.Conversation, t.Category, _ = in.service.parseSubject(t.Subject) // checkSubjects reports the error
	if !isStatus(t) {
		return t
	}
	if in.targets == nil || len(in.targets) >= maxTargets {
		in.targets = map[string]*ingest.Target{}
	}
	in.targets[t.Subject] = t
	return t
}
