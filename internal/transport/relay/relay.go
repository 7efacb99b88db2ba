package relay

import (
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

// Relay forwards requests and brings their answers back. Safe for concurrent use.
type Relay struct {
	nc      *nats.Conn
	node    string
	timeout time.Duration
	logger  *slog.Logger
	prefix  string // its own inbox, with the last dot
	pacing  sync.WaitGroup
	local   Local // nil: every request goes over NATS

	mu      sync.Mutex // guards what follows
	sub     *nats.Subscription
	pending map[string]*pendingRequest // by the last token of the reply subject
}

// waiting is a request without its last message yet.
type pendingRequest struct {
	requester    Requester
	to           Receiver
	conversation status.ConversationID
	timer        *time.Timer

	// Ends with the request; nil until its answer is paced. Guarded by Relay.mu.
	ctx    context.Context
	cancel context.CancelFunc

	flowSubject string // where the edge waits to hear that there is room; "" for nowhere. Guarded by Relay.mu
}

// Asker is the connection that a request is forwarded for.
type Requester interface {
	// Asking notes n more requests about the conversation, "" for none, that wait for
	// their answer.
	AddPendingRequests(c status.ConversationID, n int)
	// Outbox is where the answers go in the end: they are paced by its room.
	Outbox() *sendqueue.Outbox
	// Context ends with the connection.
	Context() context.Context
}

// Receiver takes the answer to a request. It must not block.
type Receiver interface {
	// Part takes a part of an answer that has more.
	OnPart(header nats.Header, body []byte)
	// Last takes the last message, the only one of most answers.
	OnLast(header nats.Header, body []byte)
	// NoAnswer says that there is none in time.
	OnTimeout()
}

// IsNobody is true for the answer that the server gives because nobody is there to ask.
func IsNoResponders(header nats.Header) bool { return header.Get("Status") == "503" }

// RefusedBy is the error that an answer of the edge is; nil for none.
func ReplyError(header nats.Header, data []byte) *status.Error {
	if header.Get(micro.ErrorHeader) == "" {
		return nil
	}
	var refused struct{ Error *status.Error }
	if err := json.Unmarshal(data, &refused); err != nil || refused.Error == nil {
		return status.ErrUnavailable.Withf("%s", clienterr.ReasonUnavailable)
	}
	return refused.Error
}

// New makes a relay on the connection to the edge of the node. It gives an answer so
// much time, and each part of one so much again. It starts nothing.
func New(nc *nats.Conn, node string, timeout time.Duration, logger *slog.Logger) *Relay {
	return &Relay{nc: nc, node: node, timeout: timeout, logger: logger, prefix: nc.NewInbox() + ".", pending: map[string]*pendingRequest{}}
}

// Local is this node's edge, for the requests that it takes directly; see edge.Service.ServeLocal.
type Local interface {
	ServeLocal(subject, reply string, body []byte, deliver func([]*nats.Msg)) bool
}

// UseLocal offers each request to local first. Call it before Start.
func (r *Relay) UseLocal(local Local) { r.local = local }

// Start begins to listen for answers.
func (r *Relay) Start() error {
	sub, err := r.nc.Subscribe(r.prefix+"*", r.handleReply)
	if err != nil {
		return err
	}
	r.mu.Lock()
	r.sub = sub
	r.mu.Unlock()
	return r.nc.Flush()
}

// Stop drops the requests that wait. It returns when nothing of the relay is under way.
func (r *Relay) Stop() error {
	r.mu.Lock()
	for token := range r.pending {
		r.dropLocked(token)
	}
	sub := r.sub
	r.sub = nil
	r.mu.Unlock()
	r.pacing.Wait()
	if sub == nil || r.nc.IsClosed() {
		return nil
	}
	return sub.Unsubscribe()
}

// Forward sends a request, edge.<c>.<verb>, on behalf of the asker, who is the user.
// The answer is for to, or for nobody if that is nil.
func (r *Relay) Forward(a Requester, u status.UserID, subject string, header nats.Header, body []byte, to Receiver) error {
	m := &nats.Msg{Subject: status.AskedBy(subject, u, r.node), Header: header, Data: body}
	if to != nil {
		c, _ := status.ConversationOf(subject)
		m.Reply = r.register(a, c, to)
		if r.local != nil && r.local.ServeLocal(m.Subject, m.Reply, body, func(batch []*nats.Msg) { r.handleBatch(a, batch) }) {
			return nil
		}
	}
	return r.nc.PublishMsg(m)
}

// smallBatchBytes bounds a batch that is written to the socket in one call. It waits in the send
// queue meanwhile, and must not fill it.
const smallBatchBytes = 16 << 10

// answerAll is answer for a batch of messages.
func (r *Relay) handleBatch(a Requester, batch []*nats.Msg) {
	bytes := 0
	for _, m := range batch {
		bytes += len(m.Data) + partOverheadBytes
	}
	if len(batch) > 1 && bytes <= smallBatchBytes && a.Outbox().Cork() {
		defer a.Outbox().Uncork()
	}
	for _, m := range batch {
		r.handleReply(m)
	}
}

// partOverheadBytes is about what the subject and headers of a part take.
const partOverheadBytes = 256

// await returns the reply subject of a request of the asker about c, whose answer is
// for to.
func (r *Relay) register(a Requester, c status.ConversationID, to Receiver) (reply string) {
	token := nats.NewInbox()[len(nats.InboxPrefix):]
	w := &pendingRequest{requester: a, conversation: c, to: to}
	r.mu.Lock()
	r.pending[token] = w
	w.timer = time.AfterFunc(r.timeout, func() {
		if r.remove(token) != nil {
			to.OnTimeout()
		}
	})
	r.mu.Unlock()
	a.AddPendingRequests(c, 1)
	return r.prefix + token
}

// take removes the request and returns it; nil when it is gone already.
func (r *Relay) remove(token string) *pendingRequest {
	r.mu.Lock()
	w := r.dropLocked(token)
	r.mu.Unlock()
	if w != nil {
		w.requester.AddPendingRequests(w.conversation, -1)
	}
	return w
}

// dropLocked removes the request and ends what waits for it; mu is held.
func (r *Relay) dropLocked(token string) *pendingRequest {
	w := r.pending[token]
	if w == nil {
		return nil
	}
	delete(r.pending, token)
	w.timer.Stop()
	if w.cancel != nil {
		w.cancel()
	}
	return w
}

// goesOn returns the request, which has more time from now on; nil when it is gone.
func (r *Relay) extendTimeout(token string) *pendingRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.pending[token]
	if w != nil {
		w.timer.Reset(r.timeout)
	}
	return w
}

// answer hands an answer, or a part of one, to whom it is for.
func (r *Relay) handleReply(m *nats.Msg) {
	token := strings.TrimPrefix(m.Subject, r.prefix)
	if m.Header.Get(status.HeaderSequence) != "" { // "no responders" has a subject too, nats-server 2.15.2
		w := r.extendTimeout(token)
		if w != nil {
			w.to.OnPart(m.Header, m.Data)
		}
		if status.IsEdgeFlowSubject(m.Reply) {
			r.pace(token, w, m.Reply)
		}
		return
	}
	w := r.remove(token)
	if w == nil {
		return
	}
	w.requester.Outbox().ReleaseReservation(w)
	w.to.OnLast(m.Header, m.Data)
}

// answerBytes is a batch of an answer: history's batches end at 128 KiB.
const replyBatchBytes = 128 << 10

// pace tells on the subject that there is room for the next parts, as soon as
// there is; or that the request is gone, as w is when it is nil.
func (r *Relay) pace(token string, w *pendingRequest, subject string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if w == nil || r.pending[token] != w {
		r.sendFlowGone(subject)
		return
	}
	w.flowSubject = subject
	if w.ctx == nil {
		w.ctx, w.cancel = context.WithCancel(w.requester.Context())
	}
	r.pacing.Go(func() { // ends with room, the request or the asker
		if w.requester.Outbox().WaitForCapacity(w.ctx, w, replyBatchBytes) != nil || !r.clearFlow(token) {
			return
		}
		if err := r.nc.Publish(subject, nil); err != nil {
			r.logger.Error("failed to send flow control reply", "error", err)
		}
	})
}

// hasRoom notes that it is told that there is room; false when the request is gone,
// which has been told.
func (r *Relay) clearFlow(token string) bool {
	w := r.extendTimeout(token)
	if w == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	w.flowSubject = ""
	return true
}

// Forget drops the requests of an asker that is gone. The edge need not wait for it:
// its user may be back already, and reads only so many answers at a time.
func (r *Relay) CancelAll(a Requester) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for token, w := range r.pending {
		if w.requester != a {
			continue
		}
		r.dropLocked(token)
		if w.flowSubject != "" {
			r.sendFlowGone(w.flowSubject)
		}
	}
}

// gone tells the edge that nobody waits for the answer. If it does not hear that, it
// has its own patience.
func (r *Relay) sendFlowGone(flow string) { _ = r.nc.Publish(flow, []byte(status.EdgeFlowGone)) }
