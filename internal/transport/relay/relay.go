package relay

import (
	"context"
	"encoding/json"
	"log/slog"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/transport/sendqueue"
	"github.com/statuswire/statuswire/status"
)

// Relay forwards requests and routes their replies back. It is safe for concurrent use.
type Relay struct {
	nc      *nats.Conn
	node    string
	timeout time.Duration
	logger  *slog.Logger
	prefix  string // the relay's inbox, including the trailing dot
	pacing  sync.WaitGroup
	local   Local // if nil, every request goes over NATS

	mu      sync.Mutex // guards the fields below
	sub     *nats.Subscription
	pending map[string]*pendingRequest // by the last token of the reply subject
}

// pendingRequest is a request whose final reply has not arrived.
type pendingRequest struct {
	requester    Requester
	to           Receiver
	conversation status.ConversationID
	timer        *time.Timer

	// ctx is canceled when the request ends. It is nil until flow control starts. Guarded by
	// Relay.mu.
	ctx    context.Context
	cancel context.CancelFunc

	flowSubject string // flow control subject that the edge is waiting on, if any; guarded by Relay.mu
}

// Requester is the connection on whose behalf a request is forwarded.
type Requester interface {
	// AddPendingRequests adds n to the number of pending requests in conversation c, which may
	// be empty.
	AddPendingRequests(c status.ConversationID, n int)
	// Outbox returns the send queue for the replies. Its capacity drives flow control.
	Outbox() *sendqueue.Outbox
	// Context returns a context that is canceled when the connection ends.
	Context() context.Context
}

// Receiver receives the reply to a request. Its methods must not block.
type Receiver interface {
	// OnPart is called for each message of a reply except the last.
	OnPart(header nats.Header, body []byte)
	// OnLast is called for the last message, which is the only one of most replies.
	OnLast(header nats.Header, body []byte)
	// OnTimeout is called if the reply does not arrive in time.
	OnTimeout()
}

// IsNoResponders reports whether header is the server's "no responders" reply.
func IsNoResponders(header nats.Header) bool { return header.Get("Status") == "503" }

// ReplyError returns the error in a reply from the edge, or nil if it succeeded.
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

// ErrorReply returns the reply with which the edge would report the error.
func ErrorReply(e *status.Error) (nats.Header, []byte) {
	header := nats.Header{micro.ErrorHeader: {e.Description}, micro.ErrorCodeHeader: {strconv.Itoa(e.Code)}}
	return header, e.Response()
}

// New creates a relay to the edge of the given node, without starting it. timeout applies to
// each reply and restarts with each part.
func New(nc *nats.Conn, node string, timeout time.Duration, logger *slog.Logger) *Relay {
	return &Relay{nc: nc, node: node, timeout: timeout, logger: logger, prefix: nc.NewInbox() + ".", pending: map[string]*pendingRequest{}}
}

// Local is this node's edge, which serves some requests in process; see
// edge.Service.ServeLocal.
type Local interface {
	ServeLocal(subject, reply string, body []byte, deliver func([]*nats.Msg)) bool
}

// UseLocal offers each request to local first. Call it before Start.
func (r *Relay) UseLocal(local Local) { r.local = local }

// Start subscribes to replies.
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

// Stop drops the pending requests and waits for the relay's goroutines.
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

// Forward sends an edge.<c>.<verb> request on behalf of user u. The reply is passed to to, or
// discarded if to is nil.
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

// combinedBytes limits the parts that are written to the socket in one call. They are buffered in
// the send queue and must not fill it.
const combinedBytes = 16 << 10

// handleBatch calls handleReply for each message, and combines the writes of small ones.
func (r *Relay) handleBatch(a Requester, batch []*nats.Msg) {
	for len(batch) > 0 {
		n := countCombined(batch)
		corked := n > 1 && a.Outbox().Cork()
		for _, m := range batch[:n] {
			r.handleReply(m)
		}
		if corked {
			a.Outbox().Uncork()
		}
		batch = batch[n:]
	}
}

// countCombined returns how many of the first messages share a write. That is at least one.
func countCombined(batch []*nats.Msg) int {
	bytes := 0
	for i, m := range batch {
		bytes += len(m.Data) + partOverheadBytes
		if bytes > combinedBytes {
			return max(i, 1)
		}
	}
	return len(batch)
}

// partOverheadBytes approximates the size of a part's subject and headers.
const partOverheadBytes = 256

// register adds a pending request in conversation c and returns its reply subject.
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

// remove removes and returns the request, or nil if it is no longer pending.
func (r *Relay) remove(token string) *pendingRequest {
	r.mu.Lock()
	w := r.dropLocked(token)
	r.mu.Unlock()
	if w != nil {
		w.requester.AddPendingRequests(w.conversation, -1)
	}
	return w
}

// dropLocked removes the request and stops its timer and flow control. mu must be held.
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

// extendTimeout restarts the request's timeout and returns the request, or nil if it is no
// longer pending.
func (r *Relay) extendTimeout(token string) *pendingRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := r.pending[token]
	if w != nil {
		w.timer.Reset(r.timeout)
	}
	return w
}

// handleReply passes a reply, or a part of one, to its receiver.
func (r *Relay) handleReply(m *nats.Msg) {
	token := strings.TrimPrefix(m.Subject, r.prefix)
	if m.Header.Get(status.HeaderSequence) != "" { // not the subject header: in nats-server 2.15.2 "no responders" has one too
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

// replyBatchBytes is the size of a history batch.
const replyBatchBytes = 128 << 10

// pace sends a flow control message on subject as soon as the send queue has capacity for the
// next batch. If the request is no longer pending (w may be nil), it tells the edge to stop
// instead.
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
	r.pacing.Go(func() { // exits on capacity, or when the request or connection ends
		if w.requester.Outbox().WaitForCapacity(w.ctx, w, replyBatchBytes) != nil || !r.clearFlow(token) {
			return
		}
		if err := r.nc.Publish(subject, nil); err != nil {
			r.logger.Error("failed to send flow control reply", "error", err)
		}
	})
}

// clearFlow records that the flow control message is being sent. It returns false if the
// request is no longer pending.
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

// CancelAll drops the requests of a closed connection and tells the edge to stop. The user may
// already have reconnected, and can have only a few replies in progress at a time.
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

// sendFlowGone tells the edge that the reply is no longer wanted. If the message is lost, the
// edge times out.
func (r *Relay) sendFlowGone(flow string) { _ = r.nc.Publish(flow, []byte(status.EdgeFlowGone)) }
