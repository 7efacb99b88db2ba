package sse

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/livetext"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/cursor"
	"github.com/statuswire/statuswire/status"
)

// events serves a conversation's statuses as server-sent events (WHATWG HTML, section 9.2). For
// several categories it subscribes upstream to the whole conversation and filters here, so that
// events are in stream order and the last id resumes all of them. Each category still counts as
// one subscription.
type events struct {
	conversation status.ConversationID
	stream       *Stream
	query        eventsQuery
	subs         []*clientconn.Subscription // set by open, before anything is delivered
	all          *clientconn.Subscription   // the wildcard subscription, or nil
	framing      framing                    // of stream; copied so that a delivery reads less memory
	up           *fanout.Subscription
}

// Events parses a request for a conversation's events.
func Events(r *httpapi.Request) (Source, error) {
	c, err := r.Conversation()
	if err != nil {
		return nil, err
	}
	q, err := parseEventsQuery(r.Request)
	return &events{conversation: c, query: q}, err
}

// open implements Source. It returns once the upstream subscription is active.
func (e *events) open(s *Stream) error {
	e.stream = s
	e.framing = s.framing
	s.heartbeatIsEvent = e.query.heartbeat
	if r := e.admit(); r.IsRefused() {
		return s.refuse(e.auditSubject(), r)
	}
	start, err := cursor.Begin(&s.Session, e.conversation, e.query.from)
	if err != nil {
		return err
	}
	if e.up, err = start.Subscribe(s.Context(), s.endpoint.fanout, e.subject(), e); err != nil {
		return clienterr.End(clienterr.CloseTransient(s.UpstreamRefusal(e.subject(), err).Reason))
	}
	for _, sub := range e.subs {
		sub.ShareUpstream(e.up) // they all end together
		if !s.Register(sub) {
			r := clienterr.LostAccess(e.conversation)
			s.RecordRefusal(sub.Subject(), r)
			return clienterr.End(clienterr.CloseRefused(r))
		}
	}
	opening := appendOpening(nil, reconnectAfter(), start.OpeningID(e.up, e.wants), e.query.position)
	opening = s.appendHeartbeatEvent(opening)
	for _, st := range start.Snapshot(e.wants, e.query.filter) {
		opening = appendStatus(opening, st.ID, st.Data)
	}
	return s.begin(opening)
}

// subject returns the subject to subscribe to upstream.
func (e *events) subject() string {
	if len(e.subs) == 1 && e.query.text == livetext.Off { // that option needs the events of runs
		return e.subs[0].Subject() // a single subject is already in stream order
	}
	return status.ConversationSubjects(e.conversation)
}

// release implements Source.
func (e *events) release(s *Stream) {
	if e.up != nil {
		s.endpoint.fanout.Unsubscribe(e.up)
	}
}

// auditSubject returns the subject that represents the request in the audit log.
func (e *events) auditSubject() string {
	if len(e.query.categories) == 1 {
		return status.Subject(e.conversation, e.query.categories[0])
	}
	return status.ConversationSubjects(e.conversation)
}

// admit creates the stream's subscriptions, authorizes them and counts them toward the limits.
func (e *events) admit() clienterr.Refusal {
	s := e.stream
	if len(e.query.categories) > 0 {
		return e.admitCategories(e.query.categories)
	}
	e.all = s.subscription(status.ConversationSubjects(e.conversation), "")
	e.subs = []*clientconn.Subscription{e.all}
	r := s.Admit(e.subs...)
	if r != (clienterr.Refusal{Metric: metrics.RefusalPermission}) {
		return e.describeRefusal(r)
	}
	// An external callout may grant individual categories.
	if granted := s.GrantedCategories(e.conversation); len(granted) > 0 {
		e.all = nil
		return e.admitCategories(granted)
	}
	return e.describeRefusal(r)
}

// admitCategories creates and admits one subscription per category.
func (e *events) admitCategories(categories []status.Category) clienterr.Refusal {
	s := e.stream
	e.subs = make([]*clientconn.Subscription, len(categories))
	for i, c := range categories {
		subject := status.Subject(e.conversation, c)
		e.subs[i] = s.subscription(subject, string(c))
	}
	return e.describeRefusal(s.Admit(e.subs...))
}

// describeRefusal rewords a refusal for SSE clients.
func (e *events) describeRefusal(r clienterr.Refusal) clienterr.Refusal {
	switch {
	case r.Limit == limit.Categories:
		r.Reason = clienterr.ReasonTooManyStreamCategories(e.stream.MeterUsage(time.Now()).Categories.Limit)
	case r.Limit == limit.CategoriesPerConversation:
		r.Reason = clienterr.ReasonTooManyStreamCategories(e.stream.MeterUsage(time.Now()).CategoriesPerConversation.Limit)
	case r.Limit == limit.Subscriptions:
		r.Reason = clienterr.ReasonTooManyStreamCategories(e.stream.MeterUsage(time.Now()).Subscriptions.Limit)
	}
	return r.WithDefaultReason()
}

// serve implements Source.
func (*events) serve(s *Stream) clienterr.CloseReason { return s.sendHeartbeats() }

// reconnectAfter returns a random reconnect delay, so that clients do not all reconnect at
// once.
func reconnectAfter() time.Duration { return time.Second + rand.N(2*time.Second) }

// sub returns the subscription for a status subject, or nil.
func (e *events) sub(subject string) *clientconn.Subscription {
	if e.all != nil {
		return e.all
	}
	for _, sub := range e.subs {
		if sub.Subject() == subject {
			return sub
		}
	}
	return nil
}

// wants reports whether the stream delivers statuses on the subject.
func (e *events) wants(subject string) bool {
	sub := e.sub(subject)
	return sub != nil && sub.MayReceive(subject)
}

// Deliver implements fanout.Receiver.
func (e *events) Deliver(m *fanout.Message, _ *fanout.Subscription) {
	sub := e.sub(m.Subject)
	if sub == nil || !sub.MayReceive(m.Subject) {
		m.Decline()
		e.Skip(m)
		return
	}
	sub.Write(m, "", uint8(e.framing), encodeEvent)
}

// LiveText implements fanout.TextReceiver.
func (e *events) LiveText() (livetext.Option, livetext.Source) {
	return e.query.text, e.subs[0].RunSource()
}

// Wants implements fanout.TextReceiver.
func (e *events) Wants(m *fanout.Message) bool { return e.wants(m.Subject) }

// Gate implements fanout.GatedReceiver. The stream's subscriptions share one.
func (e *events) Gate() fanout.Gate { return e.subs[0].Gate() }

// Filter implements fanout.FilteredReceiver.
func (e *events) Filter() fanout.Filter { return e.query.filter }

// Scope implements fanout.FilteredReceiver.
func (e *events) Scope() *runscope.Scope { return e.stream.RunScope() }

// Skip implements fanout.FilteredReceiver: a gap before the status is still reported.
func (e *events) Skip(m *fanout.Message) {
	if gap := m.Encoded("", uint8(e.framing)+variantTruncated, encodeTruncated); len(gap) > 0 {
		e.stream.Outbox().Put(gap)
	}
}

// DeliverBatch implements fanout.BatchReceiver.
func (e *events) DeliverBatch(r *fanout.Batch, _ *fanout.Subscription) {
	if e.all != nil && !e.all.Filtered() && e.all.WriteBatch(r, "", uint8(e.framing), encodeEvent) {
		return
	}
	for _, m := range r.Messages {
		e.Deliver(m, nil)
	}
}

// Deleted implements fanout.Receiver.
func (e *events) Deleted(upTo uint64) {
	event := appendEvent(nil, "deleted", fmt.Appendf(nil, `{"up_to_seq":%d}`, upTo))
	e.stream.Outbox().Put(e.framing.frame(event, 0))
}

// HasRoom implements fanout.Pacer.
func (e *events) HasRoom() bool { return e.stream.Outbox().HasCapacity() }

// Ready implements fanout.Pacer.
func (e *events) Ready(ctx context.Context) error {
	return e.stream.Outbox().WaitForCapacityOrCancel(ctx, e, fanout.MaxPacedBytes)
}

// User implements fanout.Pacer.
func (e *events) User() status.UserID { return e.stream.Grant().User }

// Ended implements fanout.Receiver.
func (e *events) Ended(_ *fanout.Subscription, reason string) {
	e.stream.Close(clienterr.CloseTransient(reason))
}

// The fan-out asks a receiver for these interfaces.
var (
	_ fanout.BatchReceiver    = (*events)(nil)
	_ fanout.FilteredReceiver = (*events)(nil)
	_ fanout.Pacer            = (*events)(nil)
	_ fanout.TextReceiver     = (*events)(nil)
)
