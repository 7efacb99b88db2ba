package runs

import (
	"context"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/status"
)

// Headers of a status that is forwarded to the owner.
const (
	headerSubject = "Status-Route-Subject"
	headerReply   = "Status-Route-Reply"
)

// lookupTimeout bounds how long a status waits for RUNS while there is no owner.
const lookupTimeout = 500 * time.Millisecond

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
	r.dropExpired(now)
	r.used.Store(len(r.until) > 0)
	return r.until[c].After(now)
}

// noteForwarded records that a status is about to go to the owner on another node.
func (r *routes) noteForwarded(sub *submission) {
	if sub.namesRun() {
		r.extendForwarding(sub.conversation)
	}
	if sub.fields.Run != "" && burstOf(sub.msg.Reply) == "" { // an HTTP request or a batch waits for its statuses
		r.noteSent(journal.Key{Conversation: sub.conversation, Run: strings.Clone(sub.fields.Run)})
	}
}

// extendForwarding makes forwardsToOwner true for the conversation, for ackTimeout from now.
func (r *routes) extendForwarding(c status.ConversationID) {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropExpired(now)
	r.until[c] = now.Add(ackTimeout)
	r.used.Store(true)
}

// dropExpired frees the expired entries, at most once per ackTimeout. Its first call creates r.until.
// The caller must hold mu.
func (r *routes) dropExpired(now time.Time) {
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
// rejects, which an owner of any release replies to.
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

// submission is a validated status.
type submission struct {
	conversation status.ConversationID
	category     status.Category
	fields       status.RunFields
	claims       []string // runs whose events it could be mistaken for
	key          string   // the name of its key; empty if it is not known
	msg          *nats.Msg
}

func newSubmission(c status.ConversationID, cat status.Category, m *nats.Msg) submission {
	fields := status.RunFieldsOf(m.Data)
	key := strings.Join(m.Header[ingest.HeaderKey], "")
	delete(m.Header, ingest.HeaderKey)
	return submission{conversation: c, category: cat, fields: fields, claims: fields.Impersonates(cat), key: key, msg: m}
}

func (sub *submission) namesRun() bool { return sub.fields.Run != "" || sub.claims != nil }

// Wants reports whether a status must go through Submit, rather than be stored directly. It
// allocates nothing for a status without a run.
func (s *Service) Wants(c status.ConversationID, cat status.Category, payload []byte) bool {
	fields := status.RunFieldsOf(payload)
	return fields.Run != "" || fields.Impersonates(cat) != nil || s.routes.forwardsToOwner(c)
}

// Submit takes a validated status for ingest.<c>.<cat>. If it returns false and no error, the
// caller stores the status itself. Otherwise the publisher gets its reply from here. Submit may
// change m's reply subject and headers, but keeps no reference to m, which may be submitted again.
// It waits while storage is far behind the run.
func (s *Service) Submit(c status.ConversationID, cat status.Category, m *nats.Msg) (bool, *status.Error) {
	b := batch{service: s}
	defer b.Flush()
	return b.Submit(c, cat, m)
}

// messageForOwner returns the message in which the status goes to the owner on another node.
func (sub *submission) messageForOwner() *nats.Msg {
	m := sub.msg
	header := nats.Header{headerSubject: {status.Subject(sub.conversation, sub.category)}, headerReply: {m.Reply}}
	if sub.key != "" { // not a separate header, which an owner of release 0.3 would store
		header.Add(headerSubject, sub.key)
	}
	maps.Copy(header, m.Header)
	return &nats.Msg{Subject: StatusSubject, Header: header, Data: m.Data}
}

// submitWithoutOwner accepts a status unless it may belong to a started run. The lookup delays
// later statuses, so lookups are suspended briefly after one fails.
func (s *Service) submitWithoutOwner(sub *submission) (bool, *status.Error) {
	if !sub.namesRun() {
		return false, nil
	}
	if len(sub.claims) > 1 || time.Since(s.startedAt) < time.Duration(s.skipLookupsUntil.Load()) {
		return false, errUnavailable
	}
	run := sub.fields.Run
	if sub.claims != nil {
		run = sub.claims[0]
	}
	if o := s.latest.Load(); o != nil && o.table.knows(sub.conversation, run) { // retries must not slow its recovery
		return false, errUnavailable
	}
	ctx, cancel := context.WithTimeout(s.tasks.Context(), lookupTimeout)
	defer cancel()
	stored, err := s.store.Record(ctx, journal.Key{Conversation: sub.conversation, Run: run})
	hasNoRecord := err == nil && stored.Seq == 0
	// RUNS is missing if all data nodes run a version without runs, but also during a restore.
	runsNeverExisted := err != nil && journal.IsNoStream(err) && !s.hadOwner.Load()
	if hasNoRecord || runsNeverExisted {
		return s.relay.storeWithoutRun(sub)
	}
	if err != nil {
		s.skipLookupsUntil.Store(int64(time.Since(s.startedAt) + lookupTimeout))
	}
	return false, errUnavailable
}
