package broadcaster

import (
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// maxTargets bounds the cache of parsed subjects. A full cache starts over.
const maxTargets = 16 << 10

// target is a parsed submit subject. It does not change.
type target struct {
	subject      string
	conversation status.ConversationID
	category     status.Category
	ingest       string // "" unless the subject is that of a status
	worker       *worker
}

// received is a submission whose bytes are borrowed from a buffer.
type rawSubmission struct {
	*target
	reply, header, data []byte

	needsSlowPath bool      // a forwarder has found that it needs submit
	span          span.Span // of its validation, if it was sampled
}

// size is what counts against Options.MaxPendingBytes.
func (r *rawSubmission) size() int {
	const minSize = 128 // about the size of the struct
	return max(len(r.header)+len(r.data), len(r.subject)+len(r.reply), minSize)
}

// submission is a copy of received that may be kept.
type submission struct {
	*nats.Msg
	size      int
	malformed bool // its headers could not be parsed
	span      span.Span
}

func (r *rawSubmission) copy() submission {
	header, ok := natsproto.ParseHeader(r.header)
	m := &nats.Msg{Subject: r.subject, Reply: string(r.reply), Header: header.Map(), Data: append([]byte(nil), r.data...)}
	return submission{m, r.size(), !ok, r.span}
}

// intake takes submissions in the connection's read loop.
type intake struct {
	b *Broadcaster

	mu        sync.Mutex // guards what follows; only Stop competes with the read loop
	closed    bool
	targets   map[string]*target
	forwarder *forwarder
}

// receive forwards an ordinary status at once if nothing of its conversation is waiting. It
// queues the rest for their workers, and everything during a backlog: only a queue can refuse
// statuses before the server closes the connection as a slow consumer.
func (in *intake) receive(m *inproc.Msg) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return
	}
	b, r := in.b, rawSubmission{target: in.resolveTarget(m.Subject), reply: m.Reply, header: m.Header, data: m.Data}
	if (b.pendingBytes.Load()+int64(r.size()))/2 > int64(b.opts.MaxPendingBytes) {
		b.counts.dropped.Add(1)
		return
	}
	b.counts.received.Add(1)
	w := r.worker
	if !m.Backlog && w.unfinished.Load() == 0 {
		if w.needsFlush { // a new batch waits for what the worker has published through nats.go
			w.needsFlush = false
			in.forwarder.flush()
		}
		if in.forwarder.tryForward(&r) {
			return
		}
	}
	in.forwarder.flush()
	w.needsFlush = true
	w.unfinished.Add(1)
	b.pendingBytes.Add(int64(r.size()))
	w.queue.push(r)
}

// flush writes what receive has forwarded.
func (in *intake) flush() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.forwarder.flush()
}

// close returns when receive has no effect any more.
func (in *intake) close() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
	in.forwarder.flush()
}

func (in *intake) resolveTarget(subject []byte) *target {
	if t := in.targets[string(subject)]; t != nil {
		return t
	}
	t := &target{subject: string(subject)}
	t.worker = in.b.workers[shard(t.subject, len(in.b.workers))]
	var err error
	if t.conversation, t.category, err = in.b.parse(t.subject); err != nil || t.category == status.RunRequests {
		return t
	}
	t.ingest = status.IngestSubject(t.conversation, t.category)
	if in.targets == nil || len(in.targets) >= maxTargets {
		in.targets = map[string]*target{}
	}
	in.targets[t.subject] = t
	return t
}

// shard is FNV-1a up to the conversation of submit.<node>.<conversation>.<category>.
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
