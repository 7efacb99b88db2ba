package externalstream

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// idLifetime is well within the duplicate window of STATUS.
const idLifetime = time.Minute

var (
	errTermEnded   = status.ErrUnavailable.Withf("another node may be reading the stream")
	errJustDeleted = status.ErrUnavailable.Withf("a conversation has just been deleted")
	errOvertaken   = status.ErrInternal.Withf("it was stored after a later status, because its first try failed")
)

// writer passes batches to this server. It retries until each message is applied, rejected or deferred,
// or the context ends.
type writer struct {
	Deps
	Link
	duplicates duplicates
	confirm    func(context.Context) error    // see bookmarkStore.confirm
	failing    map[status.ConversationID]bool // whose lookup has failed in this batch
	started    map[runKey]bool                // see noteStart
	burst      int                            // how many statuses to send at once; a failure resets it
}

// isTemporary reports whether everything else should wait for a retry. That cannot help a
// conversation whose storage is full, because the ends of its runs wait too.
func isTemporary(err *status.Error) bool {
	return (err.Retryable() || err.Code >= 500) && !runop.IsStorageFull(err)
}

func (w *writer) retry(ctx context.Context, try func() error) error {
	backoff := pause.Backoff{First: 20 * time.Millisecond, Max: time.Second}
	for {
		err := try()
		if err == nil {
			return nil
		}
		if !backoff.Wait(ctx.Done()) {
			return context.Cause(ctx)
		}
		w.OnDelayed(err)
	}
}

// authorize is called just before messages are sent, however long they have waited.
func (w *writer) authorize(ctx context.Context, messages ...*message) *status.Error {
	if err := w.confirm(ctx); err != nil {
		return status.ErrUnavailable.Withf("the position in the stream cannot be confirmed: %v", err)
	}
	switch {
	case !w.HoldsLease():
		return errTermEnded
	case slices.ContainsFunc(messages, w.isDeleted):
		return errJustDeleted
	}
	return nil
}

// apply stores a batch's statuses, and then executes its requests. It defers some instead.
func (w *writer) apply(ctx context.Context, batch []*message) error {
	w.failing = map[status.ConversationID]bool{}
	batch = slices.DeleteFunc(slices.Clone(batch), func(m *message) bool { return m.isDeferred || m.rejected != nil || m.isDirect() })
	var statuses, requests []*message
	for _, m := range w.admit(ctx, batch) {
		if m.isRequest() {
			requests = append(requests, m)
		} else {
			statuses = append(statuses, m)
		}
	}
	if err := w.storeAll(ctx, statuses); err != nil {
		return err
	}
	return w.executeAll(ctx, requests)
}

// storeAll returns when each status is stored or rejected.
func (w *writer) storeAll(ctx context.Context, statuses []*message) error {
	pending := statuses
	began := time.Now()
	var hasFailed bool
	return w.retry(ctx, func() (err error) {
		if hasFailed {
			pending = w.admit(ctx, pending)
		}
		pending, err = w.withoutStored(ctx, pending)
		for err == nil && len(pending) > 0 {
			pending, err = w.storeBurst(ctx, pending)
		}
		if err != nil {
			hasFailed = true
			markPassed(statuses)
			if !w.Clustered || time.Since(began) > idLifetime { // otherwise ids recognize the retries
				w.duplicates.checkNext(uint64(len(pending)))
			}
			return err
		}
		if hasFailed {
			return w.reportOvertaken(ctx, statuses)
		}
		return nil
	})
}

// markPassed finds the statuses that lack an acknowledgement although a later one on their subject has
// one. That later status is no proof that they are stored.
func markPassed(statuses []*message) {
	hasLater := map[string]bool{}
	for _, m := range slices.Backward(statuses) {
		m.isPassed = m.ack == nil && hasLater[m.Subject]
		if m.ack != nil {
			hasLater[m.Subject] = true
		}
	}
}

func (w *writer) withoutStored(ctx context.Context, statuses []*message) ([]*message, error) {
	rest := make([]*message, 0, len(statuses))
	for i, m := range statuses {
		isStored, err := w.duplicates.isStored(ctx, m)
		if isStored {
			err = w.failIfRestarted(ctx, m)
		}
		if err != nil {
			w.duplicates.checkNext(w.duplicates.toCheck + uint64(i))
			return statuses, err
		}
		if !isStored || m.isPassed {
			rest = append(rest, m)
		}
	}
	return rest, nil
}

// storeBurst sends the first statuses, up to an invalid one. It returns those that are still pending.
func (w *writer) storeBurst(ctx context.Context, pending []*message) ([]*message, error) {
	sendable := len(pending)
	if w.Clustered { // when the leader changes, any part of a burst may be stored without the rest
		first, later := firstOfEachConversation(pending)
		sendable = len(first)
		pending = append(first, later...)
	}
	checked, refusal := w.checkAll(ctx, pending[:min(sendable, w.burst)])
	if len(checked) == 0 {
		return w.rejectFirst(ctx, pending, refusal)
	}
	var failures []*status.Error
	authorize := func() *status.Error { return w.authorize(ctx, pending[:len(checked)]...) }
	for i, outcome := range w.Sink().StoreInOrder(checked, authorize) {
		checked[i].Release()
		if outcome.Err != nil {
			failures = append(failures, outcome.Err)
			continue
		}
		w.noteStored(pending[i], outcome.Ack)
	}
	pending = slices.DeleteFunc(pending, func(m *message) bool { return m.ack != nil })
	if failures == nil {
		w.burst = min(4*w.burst, ingest.MaxBurst)
		return pending, nil
	}
	w.burst = 1
	// Only the first error is certainly about its own status.
	pending, err := w.rejectFirst(ctx, pending, failures[0])
	if i := slices.IndexFunc(failures, isTemporary); err == nil && i >= 0 {
		err = failures[i]
	}
	return pending, err
}

func firstOfEachConversation(statuses []*message) (first, later []*message) {
	seen := map[status.ConversationID]bool{}
	for _, m := range statuses {
		if seen[m.conversation] {
			later = append(later, m)
			continue
		}
		seen[m.conversation] = true
		first = append(first, m)
	}
	return first, later
}

func (w *writer) noteStored(m *message, ack ingest.Ack) {
	m.ack = &ack
	if ack.Unjoined {
		w.report(m, status.ErrRunNotFound.Withf("its run has not started, so it was stored as an ordinary status"))
	}
}

// checkAll returns the messages to store, up to the first error.
func (w *writer) checkAll(ctx context.Context, statuses []*message) ([]*ingest.Status, *status.Error) {
	all := make([]*ingest.Status, 0, len(statuses))
	for _, m := range statuses {
		checked, refusal := w.check(ctx, m)
		if refusal != nil {
			if len(all) == 0 { // otherwise it is checked again
				w.Sink().Rejected(refusal)
			}
			return all, refusal
		}
		all = append(all, checked)
	}
	return all, nil
}

func (w *writer) check(ctx context.Context, m *message) (*ingest.Status, *status.Error) {
	if refusal := m.checkSubject(); refusal != nil {
		return nil, refusal
	}
	p := ingest.Published{Target: &ingest.Target{Conversation: m.conversation, Category: m.category}, Data: m.Data}
	if len(m.Header) > 0 {
		m.Header.Set("Nats-Stream-Source", m.position.stream) // so its other Nats-* headers were for that stream
		p.Header = natsproto.AppendFields(nil, m.Header).AppendBlock(nil)
	}
	// STATUS keeps each id in memory for two minutes. A cluster needs them against a former reader's late
	// writes, and a run because its text outlives its statuses.
	if w.Clustered || status.RunFieldsOf(p.Data).Run != "" {
		p.DefaultID = m.position.id()
	}
	checked, refusal := w.Sink().Validate(ctx, p)
	if refusal != nil {
		return nil, refusal
	}
	m.hasPublishersID = !strings.HasSuffix(checked.Header.Get(status.HeaderMsgID), p.DefaultID)
	checked.Header = natsproto.AppendField(checked.Header, ingest.HeaderSource, m.position.String())
	return checked, nil
}

// rejectFirst gives up the first status, unless the error is temporary.
func (w *writer) rejectFirst(ctx context.Context, pending []*message, reason *status.Error) ([]*message, error) {
	if isTemporary(reason) {
		return pending, reason
	}
	m := pending[0]
	if err := w.failRunOf(ctx, m, reason); err != nil {
		return pending, err
	}
	w.reject(m, reason)
	return pending[1:], nil
}

func (w *writer) reject(m *message, reason *status.Error) {
	m.rejected = reason
	w.report(m, reason)
}

// reportOvertaken covers a burst of which only the end was stored, for example by a disk that was briefly full.
func (w *writer) reportOvertaken(ctx context.Context, statuses []*message) error {
	next := map[string]uint64{} // by subject, the lowest sequence of the later statuses
	for _, m := range slices.Backward(statuses) {
		if !m.hasOwnSequence() {
			continue
		}
		if later, ok := next[m.Subject]; !ok || m.ack.Sequence < later {
			next[m.Subject] = m.ack.Sequence
			continue
		}
		if err := w.failRunOf(ctx, m, errOvertaken); err != nil {
			return err
		}
		w.report(m, errOvertaken)
	}
	return nil
}

// report tells operators what the publisher cannot be told.
func (w *writer) report(m *message, reason *status.Error) {
	w.Logger.Warn("cannot apply a message from the external stream", "stream", m.position.stream, "sequence", m.position.seq,
		"subject", m.Subject, "reason", reason.Description, "err_code", reason.ErrCode)
	if !m.isRequest() { // the intake reports those
		c, _ := status.ParseConversationID(string(m.conversation))
		w.OnRejected(ingest.Rejection{Conversation: c, Category: m.category, Err: reason})
	}
}
