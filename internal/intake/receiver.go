package intake

import (
	"cmp"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// maxTargets limits the cache of parsed subjects. The cache is cleared when it is full.
const maxTargets = 16 << 10

// target is a parsed submit subject. It is immutable.
type target struct {
	subject      string
	conversation status.ConversationID
	category     status.Category
	ingest       string // ingest subject; empty for invalid subjects and run requests
	worker       *worker
	limited      bool // the subject spells the conversation, as those from account LIMITED do
}

func (t *target) isStatus() bool { return t.ingest != "" }

// rawSubmission is a submission whose byte slices point into a reused buffer.
type rawSubmission struct {
	*target
	reply, header, data []byte

	needsSlowPath bool        // set by a forwarder if the status must go through submit
	span          span.Span   // validation span, if sampled
	check         senderCheck // set if it has waited in the backlog
	delay         delay       // set while its rejection waits
}

func (r *rawSubmission) canReply() bool { return len(r.reply) > 0 }

// size returns the number of bytes that count against Options.MaxPendingBytes.
func (r *rawSubmission) size() int {
	const minSize = 128 // about the size of the struct
	return max(len(r.header)+len(r.data), len(r.subject)+len(r.reply), minSize)
}

// cost returns what the submission counts for in the window.
func (r *rawSubmission) cost() int { return flow.Cost(r.size()) }

// submission is a copy of a rawSubmission that is safe to retain.
type submission struct {
	*nats.Msg
	size      int
	malformed bool // its headers could not be parsed
	span      span.Span
	check     senderCheck // set for a run request, and while it is parked
}

func (r *rawSubmission) copy() submission {
	header, ok := natsproto.ParseHeader(r.header)
	m := &nats.Msg{Subject: r.subject, Reply: string(r.reply), Header: header.Map(), Data: append([]byte(nil), r.data...)}
	return submission{Msg: m, size: r.size(), malformed: !ok, span: r.span}
}

// receiver receives submissions in the connection's read loop.
type receiver struct {
	service *Service

	mu        sync.Mutex // guards the fields below
	stopping  bool       // requests are rejected
	closed    bool
	activeAt  time.Time // when submissions were last received, or taken from the backlog
	outage    outage
	targets   map[string]*target
	forwarder *forwarder
	linger    flow.Linger
	batch     int // submissions since the last call of idle
	admission
}

// receive forwards an admitted, ordinary status at once if its worker has no unfinished submissions.
// Other statuses are queued for their worker. During a backlog all statuses are queued, because
// only the queue can reject them before the server closes the connection as a slow consumer.
func (in *receiver) receive(m *inproc.Msg) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return
	}
	s := in.service
	r := rawSubmission{target: in.resolveTarget(m.Subject), reply: m.Reply, header: m.Header, data: m.Data}
	in.batch++
	if m.Backlog {
		s.opts.OnBacklog()
	}
	s.counts.received.Add(1)
	if (s.pendingBytes.Load()+int64(r.size()))/2 > int64(s.opts.MaxPendingBytes) {
		in.drop(&r)
		return
	}
	if !in.admit(&r) {
		return
	}
	// While statuses wait, the connection is too busy for the read loop to wait for a write.
	if w := r.worker; !m.Backlog && in.backlog.Len() == 0 && w.unfinished.Load() == 0 {
		if w.needsFlush { // a new batch is ordered after the worker's nats.go publishes
			w.needsFlush = false
			in.forwarder.flush()
		}
		if in.forwarder.tryForward(&r) {
			return
		}
	}
	in.enqueue(r)
}

// drop discards r without a reply. The caller must hold mu.
func (in *receiver) drop(r *rawSubmission) {
	in.service.counts.dropped.Add(1)
	in.service.reportOverload(r)
	in.service.reportRawLoss(r)
	in.service.beginDelay(r.conversation, r.category, r.data).end()
	in.service.overload.Report(0, 1, func() string { return cmp.Or(in.backlog.Longest(), string(r.conversation)) })
}

// enqueue passes r to its worker. The caller must hold mu.
func (in *receiver) enqueue(r rawSubmission) {
	s := in.service
	w := r.worker
	in.forwarder.flush()
	s.window.Queued(r.cost())
	w.needsFlush = true
	w.enqueued.Add(1)
	w.unfinished.Add(1)
	s.pendingBytes.Add(int64(r.size()))
	w.queue.push(r)
}

// idle writes the statuses that receive has buffered, and then may let more accumulate.
func (in *receiver) idle() {
	in.mu.Lock()
	in.forwarder.flush()
	in.activeAt = time.Now()
	in.outage.checked = false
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

func (in *receiver) resolveTarget(subject []byte) *target {
	if t := in.targets[string(subject)]; t != nil {
		return t
	}
	t := &target{subject: string(subject)}
	t.worker = in.service.workers[shard(t.subject, len(in.service.workers))]
	t.limited = strings.Count(t.subject, ".") > 3
	var err error
	t.conversation, t.category, err = in.service.parse(t.subject)
	if err != nil || t.category == status.RunRequests {
		return t
	}
	t.ingest = status.IngestSubject(t.conversation, t.category)
	if in.targets == nil || len(in.targets) >= maxTargets {
		in.targets = map[string]*target{}
	}
	in.targets[t.subject] = t
	return t
}

// shard picks one of n workers by the FNV-1a hash of submit.<node>.<conversation>., ignoring
// the category.
func shard(subject string, n int) int {
	hash := uint32(2166136261)
	dots := 0
	for i := 0; i < len(subject) && dots < 3; i++ {
		if subject[i] == '.' {
			dots++
		}
		hash = (hash ^ uint32(subject[i])) * 16777619
	}
	return int(hash % uint32(n))
}
