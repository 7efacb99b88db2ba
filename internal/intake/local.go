package intake

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// errInProcess is JetStream's reply to an id that a cluster is still replicating.
var errInProcess = &status.Error{ErrCode: 10158}

const inProcessWait = 20 * time.Millisecond

// Local returns the entry point for Statuswire's own transports, such as the HTTP API. It
// works between Start and Stop.
func (s *Service) Local() ingest.BatchSink { return localSink{s} }

type localSink struct{ service *Service }

func (l localSink) Check(ctx context.Context, s ingest.Submission) (*nats.Msg, *status.Error) {
	m, refusal := l.service.check(s, l.newLookupFunc(ctx))
	if refusal != nil && refusal.Is(status.ErrUnknownCategory) && l.categoryExistsOnLeader(ctx, s.Conversation, s.Category) {
		return l.service.check(s, l.newLookupFunc(ctx))
	}
	return m, refusal
}

// categoryExistsOnLeader reports whether another node has added a category that has not been
// replicated to this node yet. Behind a load balancer, the publish that follows such a change
// may reach any node.
func (l localSink) categoryExistsOnLeader(ctx context.Context, c status.ConversationID, cat status.Category) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return l.service.deps.Directory.FindCategory(ctx, c, cat)
}

func (l localSink) Admit(ctx context.Context, c status.ConversationID) *status.Error {
	return l.service.checkCategory(l.newLookupFunc(ctx), c, "info") // every conversation has this category
}

// newLookupFunc returns a function that looks up a conversation, waiting for an external
// directory if necessary.
func (l localSink) newLookupFunc(ctx context.Context) lookupFunc {
	return func(_ context.Context, id status.ConversationID) ([]status.Category, error) {
		if l.service.deps.Directory.Remembers(id) {
			return l.service.deps.Directory.Categories(ctx, id)
		}
		result := l.service.lookUp(id)
		return result.categories, result.err
	}
}

func (l localSink) Rejected(refusal *status.Error) {
	l.service.counts.received.Add(1)
	l.service.counts.countRejection(refusal)
}

func (l localSink) Store(msgs []*nats.Msg) ([]ingest.Ack, *status.Error) {
	return l.StoreIf(msgs, func() *status.Error { return nil })
}

func (l localSink) StoreInOrder(msgs []*nats.Msg, authorize func() *status.Error) []ingest.Outcome {
	return l.sendUntilDecided(msgs, func(msgs []*nats.Msg, _ []int, deadline time.Time) []ingest.Outcome {
		return l.send(msgs, deadline, authorize)
	})
}

func (l localSink) StoreIf(msgs []*nats.Msg, authorize func() *status.Error) ([]ingest.Ack, *status.Error) {
	outcomes := l.StoreInOrder(msgs, authorize)
	acks := make([]ingest.Ack, 0, len(outcomes))
	for _, o := range outcomes {
		if o.Err != nil {
			return acks, o.Err
		}
		acks = append(acks, o.Ack)
	}
	return acks, nil
}

// sendUntilDecided calls send with the messages and their indexes. If a retry overlaps the original
// request, it repeats that for the statuses which the original is still storing.
func (l localSink) sendUntilDecided(msgs []*nats.Msg, send func([]*nats.Msg, []int, time.Time) []ingest.Outcome) []ingest.Outcome {
	deadline := time.Now().Add(ackTimeout)
	outcomes := make([]ingest.Outcome, len(msgs))
	indexes := make([]int, len(msgs))
	for i := range indexes {
		indexes[i] = i
	}
	for undecided := msgs; ; {
		for i, o := range send(undecided, indexes, deadline) {
			outcomes[indexes[i]] = o
		}
		indexes = slices.DeleteFunc(indexes, func(i int) bool { return !isInProcess(outcomes[i]) })
		if len(indexes) == 0 || time.Now().After(deadline) {
			return outcomes
		}
		if !pause.For(l.service.tasks.Done(), inProcessWait) {
			return outcomes
		}
		undecided = nil
		for _, i := range indexes {
			undecided = append(undecided, msgs[i])
		}
	}
}

func isInProcess(o ingest.Outcome) bool { return o.Err != nil && errors.Is(o.Err, errInProcess) }

// send forwards messages until one fails, and returns an outcome for every message.
func (l localSink) send(msgs []*nats.Msg, deadline time.Time, authorize func() *status.Error) []ingest.Outcome {
	timeout := time.NewTimer(time.Until(deadline))
	defer timeout.Stop()
	w := l.service.acks.register(len(msgs), timeout.C)
	if w == nil {
		l.Rejected(errOverloaded)
		return slices.Repeat([]ingest.Outcome{{Err: errOverloaded}}, len(msgs))
	}
	for next := 0; next < len(msgs); {
		var refusal *status.Error
		if next, refusal = l.sendTurn(w, msgs, next, deadline, authorize); refusal != nil {
			l.service.acks.failFrom(w, next, refusal)
			break
		}
	}
	return l.awaitOutcomes(w, timeout.C)
}

func (l localSink) awaitOutcomes(w *waiter, timeout <-chan time.Time) []ingest.Outcome {
	select {
	case <-w.done:
	case <-timeout:
	case <-l.service.tasks.Done():
	}
	return l.service.acks.finish(w)
}

// sendTurn forwards a flow.Turn of messages from index first. It returns the index of the first
// that it has not forwarded.
func (l localSink) sendTurn(w *waiter, msgs []*nats.Msg, first int, deadline time.Time, authorize func() *status.Error) (int, *status.Error) {
	end, cost := nextTurn(msgs, first, flow.Turn)
	refusal := errOverloaded
	if l.reserve(msgs[first:end], cost, len(msgs) <= smallBurst, deadline) {
		defer l.service.window.Queued(-cost)
		refusal = authorize()
	}
	if refusal != nil {
		l.Rejected(refusal)
		return first, refusal
	}
	for i := first; i < end; i++ {
		msgs[i].Reply = l.service.acks.inbox(w) + "." + strconv.Itoa(i)
		if refusal := l.storeCounted(l.service.deps.Runs, msgs[i]); refusal != nil {
			return i, refusal
		}
	}
	return end, nil
}

// nextTurn returns the end and the cost of the turn that begins at index first.
func nextTurn(msgs []*nats.Msg, first, maxCost int) (end, cost int) {
	for end = first; end < len(msgs) && cost < maxCost; end++ {
		cost += flow.Cost(len(msgs[end].Data))
	}
	return end, cost
}

func (l localSink) storeCounted(runs ingest.Submitter, m *nats.Msg) *status.Error {
	l.service.counts.received.Add(1)
	c, cat := splitIngestSubject(m.Subject)
	refusal := l.service.store(runs, c, cat, m)
	if refusal != nil {
		l.service.counts.countRejection(refusal)
	}
	return refusal
}

// reserve waits for space in the window, unless that leaves no time for the acknowledgements. A
// small request counts as light, because its sender waits for the reply.
func (l localSink) reserve(turn []*nats.Msg, cost int, isLight bool, deadline time.Time) bool {
	window := l.service.window
	if window.Open() || (isLight && window.OpenForLight()) {
		window.Queued(cost)
		return true
	}
	conversation := func() string {
		c, _ := splitIngestSubject(turn[0].Subject)
		return string(c)
	}
	for _, m := range turn {
		c, cat := splitIngestSubject(m.Subject)
		if d := l.service.beginDelay(c, cat, m.Data); d != nil {
			defer d.end()
		}
	}
	timeout := time.After(time.Until(deadline) - ackGracePeriod)
	if !window.Wait(l.service.tasks.Done(), timeout, func() { window.Queued(cost) }) {
		l.service.overload.Report(1, 0, conversation)
		return false
	}
	if ackTimeout-time.Until(deadline) > flow.LongWait {
		l.service.overload.Report(0, 0, conversation)
	}
	return true
}

// splitIngestSubject is the inverse of status.IngestSubject.
func splitIngestSubject(subject string) (status.ConversationID, status.Category) {
	_, rest, _ := strings.Cut(subject, ".")
	c, cat, _ := strings.Cut(rest, ".")
	return status.ConversationID(c), status.Category(cat)
}
