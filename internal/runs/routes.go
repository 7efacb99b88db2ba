package runs

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/status"
)

// maxForwardTime is far longer than an owner takes to handle a full queue of forwarded statuses.
const maxForwardTime = 2 * time.Minute

// routes remembers the conversations that recently sent a status to another node's owner. Their
// plain statuses take the same path, or they would overtake it.
type routes struct {
	used  atomic.Bool
	mu    sync.Mutex // guards the fields below
	until map[status.ConversationID]time.Time
	swept time.Time
	// sent has the time of each run's last forwarded NATS status, for awaitForwarded.
	sent map[journal.Key]time.Time
}

// forwardsToOwner reports whether the conversation's statuses are forwarded to the owner. It takes no
// lock once it has found that all routes have expired.
func (r *routes) forwardsToOwner(c status.ConversationID) bool {
	if !r.used.Load() {
		return false
	}
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropExpiredLocked(now)
	r.used.Store(len(r.until) > 0)
	return r.until[c].After(now)
}

// noteForwarded records that a status is about to go to the owner on another node.
func (r *routes) noteForwarded(valid *ingest.Status) {
	if valid.NamesRun() {
		r.extendForwarding(valid.Conversation)
	}
	if valid.Run.Run != "" && replysubject.BurstOf(textenc.BorrowString(valid.Reply)) == "" { // an HTTP request or a batch waits for its statuses
		r.noteSent(journal.Key{Conversation: valid.Conversation, Run: valid.Run.Run})
	}
}

// extendForwarding makes forwardsToOwner true for the conversation, for ackTimeout from now.
func (r *routes) extendForwarding(c status.ConversationID) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropExpiredLocked(now)
	r.until[c] = now.Add(ackTimeout)
	r.used.Store(true)
}

// dropExpiredLocked frees the expired entries, at most once per ackTimeout. Its first call creates
// r.until.
func (r *routes) dropExpiredLocked(now time.Time) {
	if now.Sub(r.swept) <= ackTimeout {
		return
	}
	live := map[status.ConversationID]time.Time{}
	for c, until := range r.until {
		if until.After(now) {
			live[c] = until
		}
	}
	r.until = live
	r.swept = now
	maps.DeleteFunc(r.sent, func(_ journal.Key, at time.Time) bool { return now.Sub(at) > maxForwardTime })
}

func (r *routes) noteSent(key journal.Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sent == nil {
		r.sent = map[journal.Key]time.Time{}
	}
	r.sent[key] = time.Now()
}

func (r *routes) hasSent(key journal.Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.sent[key]) <= maxForwardTime
}

// awaitForwarded returns when the owner has handled the run's statuses that this node has forwarded.
// Requests take another path, and would overtake them. It sends a status behind them that the stream
// rejects, and waits for the reply.
func (s *Service) awaitForwarded(ctx context.Context, key journal.Key) *status.Error {
	if !s.deps.Clustered || !s.routes.hasSent(key) {
		return nil
	}
	replies := make(chan *nats.Msg, 1)
	sub, err := s.deps.Ingest.ChanSubscribe(s.deps.Ingest.NewInbox(), replies)
	if err != nil {
		return errUnavailable
	}
	defer func() { _ = sub.Unsubscribe() }()
	marker := &nats.Msg{Subject: StatusSubject, Data: []byte("{}"), Header: nats.Header{
		headerSubject:          {status.Subject(key.Conversation, "workflow")},
		headerReply:            {sub.Subject},
		nats.ExpectedStreamHdr: {"none"},
	}}
	for {
		if err := s.deps.Ingest.PublishMsg(marker); err != nil {
			return errUnavailable
		}
		select {
		case <-replies:
			return nil
		case <-ctx.Done():
			return errUnavailable
		case <-time.After(time.Second): // it is lost if the owner changes
		}
	}
}
