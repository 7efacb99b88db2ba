package clientconn

import (
	"encoding/json"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/streampos"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/status"
)

// A client can ask that its subscriptions begin with the newest stored statuses (ADR 0053). The
// edge finds the oldest of them, and the subscription resumes from the position before it.

// headerHistory marks the first status of a subscription that began with the history. A client
// that expected to resume may have missed statuses before it.
const headerHistory = "Status-History"

// historyRetryWindow is how long a SUB waits for a busy edge. It also covers a leader election.
const historyRetryWindow = 15 * time.Second

// historyOption is the state of a session whose client has asked for the history.
type historyOption struct {
	statuses int

	unchargedBytes atomic.Int64 // replayed, and not yet taken from the user's allowance
	bytesSincePing atomic.Int64 // replayed since the last request for an acknowledgement

	ackReceived chan struct{} // closed by the next PONG; nil without waiters; guarded by Session.mu
}

// EnableHistory makes each subscription that does not resume begin with this many of its newest
// statuses, and the session's checkpoints long-lived. Call it before the login.
func (s *Session) EnableHistory(statuses int) { s.history = &historyOption{statuses: statuses} }

// HasHistory reports whether EnableHistory was called.
func (s *Session) HasHistory() bool { return s.history != nil }

// DeliverMarked passes m to deliver, with headerHistory if it is the first status that the
// subscription may receive. It counts a replayed status for paceReplay.
func (sub *Subscription) DeliverMarked(m *fanout.Message, deliver func(*fanout.Message)) {
	sub.CountReplayed(m)
	if !sub.AtHistoryStart() || !sub.MayReceive(m.Subject) {
		deliver(m)
		return
	}
	deliver(withHeader(m, headerHistory, "start"))
	sub.atHistoryStart.Store(false) // only now, or a PING could overtake the status
}

// AtHistoryStart reports whether the subscription has yet to deliver the status with headerHistory.
func (sub *Subscription) AtHistoryStart() bool { return sub.atHistoryStart.Load() }

// mayReadHistory reports whether the grant allows statuses from before the subscription.
func (s *Session) mayReadHistory(sub *Subscription) bool {
	return s.Grant().CanPublish(status.EdgeSubject(sub.conversation, status.EdgeHistory))
}

// findHistoryStart returns the position before the subscription's history. Errors of the edge are
// of the type *status.Error.
func (s *Session) findHistoryStart(sub *Subscription) (streampos.Position, error) {
	body, err := json.Marshal(struct {
		Last        int             `json:"last"`
		Limit       int             `json:"limit"`
		Categories  []string        `json:"categories,omitempty"`
		MinPriority status.Priority `json:"min_priority,omitempty"`
	}{Last: s.history.statuses, Limit: 1, Categories: s.historyCategories(sub), MinPriority: sub.Filter().MinPriority})
	if err != nil {
		return streampos.Position{}, err
	}
	deadline := time.Now().Add(historyRetryWindow)
	backoff := pause.Backoff{First: 10 * time.Millisecond, Max: 250 * time.Millisecond}
	for {
		start, refused := s.requestHistoryStart(sub.conversation, body)
		if !s.Grant().CanSubscribe(sub.subject, "") { // access was lost during the wait
			refused = status.ErrNotTheirs.Withf("%s", status.NotTheirs(string(sub.conversation)))
		}
		if refused == nil {
			return start, nil
		}
		if !refused.Retryable() || time.Now().After(deadline) || !backoff.Wait(s.ctx.Done()) {
			return streampos.Position{}, refused
		}
	}
}

// historyCategories returns the categories that count towards the history, or nil for all.
func (s *Session) historyCategories(sub *Subscription) (names []string) {
	if _, category, err := status.ParseSubject(sub.subject); err == nil {
		return []string{string(category)}
	}
	if !sub.Filtered() {
		return nil
	}
	for _, name := range s.Categories(sub.conversation) {
		if sub.MayReceive(status.Subject(sub.conversation, status.Category(name))) {
			names = append(names, name)
		}
	}
	return names
}

func (s *Session) requestHistoryStart(c status.ConversationID, body []byte) (streampos.Position, *status.Error) {
	unavailable := status.ErrUnavailable.Withf("%s", clienterr.ReasonUnavailable)
	reply := &oldestStatusReply{singleReply: make(singleReply, 1)}
	if s.Forward(status.EdgeSubject(c, status.EdgeHistory), body, reply) != nil {
		return streampos.Position{}, unavailable
	}
	var end *nats.Msg
	select {
	case end = <-reply.singleReply:
	case <-s.ctx.Done():
		return streampos.Position{}, unavailable
	}
	if refused := relay.ReplyError(end.Header, end.Data); refused != nil {
		return streampos.Position{}, refused
	}
	after, err := strconv.ParseUint(end.Header.Get(status.HeaderNextAfter), 10, 64)
	if err != nil { // a timeout, or no responders
		return streampos.Position{}, unavailable
	}
	if oldest := reply.sequence.Load(); oldest > 0 {
		after = oldest - 1
	}
	return streampos.Position{Epoch: end.Header.Get(status.HeaderEpoch), After: after}, nil
}

// oldestStatusReply receives a history of at most one status.
type oldestStatusReply struct {
	singleReply
	sequence atomic.Uint64 // 0 if the history is empty
}

func (r *oldestStatusReply) OnPart(header nats.Header, _ []byte) {
	sequence, _ := strconv.ParseUint(header.Get(status.HeaderSequence), 10, 64) // the edge has written it
	r.sequence.Store(sequence)
}
