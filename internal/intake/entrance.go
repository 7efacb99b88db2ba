package intake

import (
	"cmp"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/intake/admission"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/status"
)

// EntranceOptions configures an Entrance. A zero field selects its default.
type EntranceOptions struct {
	// Refusal returns why requests are rejected instead of kept, such as "this server is starting".
	// Default: "", which keeps them.
	Refusal func() string
	// MaxPendingBytes is Options.MaxPendingBytes. Statuses are dropped above twice that.
	MaxPendingBytes int
	// Logger is told of dropped statuses. Default: discard.
	Logger *slog.Logger
}

// Entrance is a node's subscription to published statuses. It can be opened long before the Service
// exists, and is in the state admission.Starting until then. It is safe for concurrent use.
type Entrance struct {
	nc     *nats.Conn
	opts   EntranceOptions
	sub    *nats.Subscription
	closed chan struct{} // closed after sub has delivered its last message

	receiver atomic.Pointer[receiver] // set under mu, once it has the kept statuses

	mu        sync.Mutex   // guards the fields below
	kept      []heldStatus // only the subject is set in their targets
	keptBytes int
	dropped   uint64
}

// OpenEntrance subscribes on nc, which needs the same permissions as for New. The caller flushes
// and closes nc.
func OpenEntrance(nc *nats.Conn, node string, opts EntranceOptions) (*Entrance, error) {
	opts = options.Fill(opts, EntranceOptions{
		Refusal:         func() string { return "" },
		MaxPendingBytes: DefaultOptions().MaxPendingBytes,
		Logger:          DefaultOptions().Logger,
	})
	e := &Entrance{nc: nc, opts: opts, closed: make(chan struct{})}
	var err error
	e.sub, err = inproc.Subscribe(nc, status.SubmitSubjects(node), "", inproc.Handler{
		Message: e.receive,
		Idle:    e.idle,
		Closed:  func() { close(e.closed) },
	})
	if err != nil {
		return nil, fmt.Errorf("broadcaster: subscribe to submissions: %w", err)
	}
	return e, nil
}

func (e *Entrance) receive(m *inproc.Msg) {
	if e.receiver.Load() == nil && e.receiveEarly(m) {
		return
	}
	e.receiver.Load().receive(m, time.Time{})
}

func (e *Entrance) idle() {
	if in := e.receiver.Load(); in != nil {
		in.idle()
	}
}

// receiveEarly keeps, rejects or drops a status. It returns false if the Service has just started.
func (e *Entrance) receiveEarly(m *inproc.Msg) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.receiver.Load() != nil {
		return false
	}
	reply := string(m.Reply)
	reason := e.opts.Refusal()
	facts := admission.Facts{
		State:         admission.Starting,
		Limits:        admission.NewLimits(e.opts.MaxPendingBytes),
		IsRequest:     isAllowedReplySubject(reply),
		HasOtherNodes: reason != "",
		WaitingBytes:  e.keptBytes,
	}
	switch admission.Decide(&facts) {
	case admission.Wait:
		e.keepLocked(m)
	case admission.Drop:
		e.dropLocked()
	case admission.RejectStarting:
		refusal := unavailable(cmp.Or(reason, "this server is starting"))
		_ = e.nc.Publish(reply, refusal.Response()) // if this fails, the publisher times out
	}
	return true
}

func (e *Entrance) keepLocked(m *inproc.Msg) {
	target := &ingest.Target{Subject: string(m.Subject)}
	held, _ := hold(&ingest.Published{Target: target, Reply: m.Reply, Header: m.Header, Data: m.Data, ArrivedAt: time.Now()}, nil)
	e.kept = append(e.kept, held)
	e.keptBytes += len(m.Subject) + len(m.Reply) + len(m.Header) + len(m.Data) + waitingOverhead
}

func (e *Entrance) dropLocked() {
	if e.dropped == 0 {
		e.opts.Logger.Error("too many statuses wait for this node to start; dropping further ones", "waiting", len(e.kept))
	}
	e.dropped++
}

// handOver passes the kept statuses to the receiver, and all later ones after them.
func (e *Entrance) handOver(in *receiver) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i := range e.kept {
		p := e.kept[i].published()
		m := &inproc.Msg{Subject: []byte(p.Subject), Reply: p.Reply, Header: p.Header, Data: p.Data}
		in.receive(m, e.kept[i].arrivedAt)
		e.kept[i] = heldStatus{} // the receiver has its own copy
	}
	close(in.handedOver)
	if len(e.kept) > 0 {
		in.idle()
	}
	in.service.counts.received.Add(e.dropped)
	in.service.counts.dropped.Add(e.dropped)
	e.kept = nil
	e.dropped = 0
	e.receiver.Store(in)
}

// LogLosses logs the statuses that no Service has taken. Call it after the connection has closed.
func (e *Entrance) LogLosses() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if lost := uint64(len(e.kept)) + e.dropped; lost > 0 {
		e.opts.Logger.Error("stopped before the backlog was stored", "dropped", lost)
	}
}
