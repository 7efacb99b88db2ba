package intake

import (
	"cmp"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/delivery/flow"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// localTry is one try to store the statuses of a transport in this process. With ingest.InOrder they
// are a burst, which ends at its first failure. With ingest.AnyOrder they are a batch.
type localTry struct {
	service    *Service
	statuses   []*ingest.Status
	indexes    []int // of the statuses, as the authorizer knows them; nil in the first try
	order      ingest.Order
	authorizer ingest.Authorizer
	deadline   time.Time

	waiter    *waiter
	forwarder *forwarder
}

func (t *localTry) isBatch() bool { return t.order == ingest.AnyOrder }

// send returns an outcome for every status.
func (t *localTry) send() []ingest.Outcome {
	s := t.service
	timeout := time.NewTimer(time.Until(t.deadline))
	defer timeout.Stop()
	// A lost status leaves no gap in a batch, so only a long burst needs a slot.
	needsSlot := !t.isBatch() && len(t.statuses) > smallBurst
	t.waiter = s.acks.register(len(t.statuses), needsSlot, timeout.C)
	if t.waiter == nil {
		localIntake{s}.Rejected(errOverloaded)
		return slices.Repeat([]ingest.Outcome{{Err: errOverloaded}}, len(t.statuses))
	}
	t.forwarder = s.forwarders.Get().(*forwarder)
	t.forwarder.runs = s.deps.Runs.NewBatch(t.order)
	for next := 0; next < len(t.statuses); {
		next = t.sendTurn(next)
	}
	s.forwarders.Put(t.forwarder)
	select {
	case <-t.waiter.done:
	case <-timeout.C:
	case <-s.tasks.Done():
	}
	return s.acks.finish(t.waiter)
}

// sendTurn admits statuses from index first together, and returns the index of the next turn.
func (t *localTry) sendTurn(first int) int {
	s := t.service
	end, cost := t.nextTurn(first)
	turnRefusal := errOverloaded
	if t.reserve(t.statuses[first:end], cost) {
		defer s.window.Queued(-cost)
		turnRefusal = t.authorizer.AuthorizeSender()
	}
	defer t.forwarder.flush()
	for i := first; i < end; i++ {
		s.counts.received.Add(1)
		refusal := cmp.Or(turnRefusal, t.authorizer.AuthorizeItem(t.firstIndex(i)))
		if refusal == nil {
			refusal = t.store(i)
		}
		if refusal == nil {
			continue
		}
		s.counts.countRejection(refusal)
		if !t.isBatch() {
			s.acks.failFrom(t.waiter, i, refusal)
			return len(t.statuses)
		}
		s.acks.fail(t.waiter, i, refusal)
	}
	return end
}

// firstIndex returns the index that a status had in the first try.
func (t *localTry) firstIndex(i int) int {
	if t.indexes == nil {
		return i
	}
	return t.indexes[i]
}

func (t *localTry) store(i int) *status.Error {
	f := t.forwarder
	inbox := t.service.acks.local
	if t.isBatch() {
		f.reply = inbox.AppendItem(f.reply[:0], t.waiter.id, i)
	} else {
		f.reply = inbox.AppendBurst(f.reply[:0], t.waiter.id, i)
	}
	t.statuses[i].Reply = f.reply
	return f.store(&offer{valid: t.statuses[i]})
}

// nextTurn returns the end and the cost of the turn that begins at index first. The usual batch, of
// small deltas, is one turn.
func (t *localTry) nextTurn(first int) (end, cost int) {
	maxCost := flow.Turn
	if t.isBatch() {
		maxCost = ingest.MaxBurst
	}
	for end = first; end < len(t.statuses) && cost < maxCost; end++ {
		cost += flow.Cost(len(t.statuses[end].Data))
	}
	return end, cost
}

// reserve waits for space in the window, unless that leaves no time for the acknowledgements. A
// small burst counts as light, because its sender waits for the reply. So do the statuses of a batch,
// as they would one by one.
func (t *localTry) reserve(turn []*ingest.Status, cost int) bool {
	s := t.service
	isLight := t.isBatch() || len(t.statuses) <= smallBurst
	if s.window.Open() || (isLight && s.window.OpenForLight()) {
		s.window.Queued(cost)
		return true
	}
	conversation := func() string { return string(turn[0].Conversation) }
	for _, valid := range turn {
		if d := s.beginDelay(valid.Conversation, valid.Category, valid.Data); d != nil {
			defer d.end()
		}
	}
	timeout := time.After(time.Until(t.deadline) - ackGracePeriod)
	if !s.window.Wait(s.tasks.Done(), timeout, func() { s.window.Queued(cost) }) {
		s.overload.Report(1, 0, conversation)
		return false
	}
	if ackTimeout-time.Until(t.deadline) > flow.LongWait {
		s.overload.Report(0, 0, conversation)
	}
	return true
}
