package runs

import (
	"slices"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// replyAfterJournalLocked sends the reply once RUNS has the run's text so far.
func (p *pipeline) replyAfterJournalLocked(r *run, pending *pendingStatus, response []byte) {
	pending.setResponse(response)
	if r.rec.CancelRequested && status.ErrorOf(pending.response) == nil {
		pending.response = journal.AppendField(pending.response, `"cancel_requested":true`)
	}
	if pending.followsPace && pending.IsAppended() && p.pace.field != "" {
		pending.response = journal.AppendField(pending.response, p.pace.field)
	}
	if !pending.IsAppended() && r.awaitingJournal == 0 {
		p.finishLocked(pending, pending.response)
		return
	}
	pending.run = r
	r.awaitingJournal++
	p.trackLocked(pending)
	p.waiting = append(p.waiting, pending)
	pause.Wake(p.wake)
}

// finishLocked passes the reply to a status to the outbox. A status that was never tracked needs no
// lock.
func (p *pipeline) finishLocked(pending *pendingStatus, response []byte) {
	if pending.tracked != 0 {
		p.inFlightBytes -= pending.tracked
		pending.tracked = 0
	}
	pending.setResponse(response)
	pending.settle()
	if pending.hasReplySubject() {
		p.outbox.add(outgoing{subject: pending.reply, data: pending.response})
	}
}

// reject is finishLocked with an error. An HTTP request reports its own rejection.
func (p *pipeline) reject(c status.ConversationID, pending *pendingStatus, reason *status.Error) {
	if reply := string(pending.reply); p.deps.OnRejected != nil && replysubject.BurstOf(reply) == "" {
		p.deps.OnRejected(ingest.Rejection{Conversation: c, Category: pending.Category, Reply: reply, Err: reason})
	}
	p.finishLocked(pending, reason.Response())
}

// replyToDeferredLocked replies to the statuses that arrived while the run ended or restarted.
func (p *pipeline) replyToDeferredLocked(r *run) {
	for _, pending := range r.deferred {
		switch seq, _ := r.text.RetryOf(&pending.Delta); {
		case !r.State.Ended():
			p.reject(r.Conversation, pending, state.CheckAttempt(r.rec.Run, pending.attempt))
		case seq != 0:
			p.finishLocked(pending, journal.DuplicateAck(seq))
		default:
			p.reject(r.Conversation, pending, state.EndedError(r.ID))
		}
	}
	r.deferred = nil
}

// abandonLocked rejects the run's statuses that have no reply yet.
func (p *pipeline) abandonLocked(r *run, reason *status.Error) {
	for _, pending := range slices.Concat(r.queue, r.deferred) {
		delete(p.pending, pending.ackSubject)
		p.reportUnstoredLocked(r, pending, reason)
		p.finishLocked(pending, reason.Response())
	}
	r.queue = nil
	r.deferred = nil
}

// reportUnstoredLocked is Lost for a status that the owner has taken.
func (p *pipeline) reportUnstoredLocked(r *run, pending *pendingStatus, reason *status.Error) {
	isAwaited := pending.followsPace && pending.hasReplySubject()
	if pending.ChangesText() && !isAwaited && countsAsLoss(pending.reply, pending.hasPublishersID, reason) {
		p.losses.add(r.key(), loss{Attempt: pending.attempt, Hash: pending.ID, Unanswered: !pending.hasReplySubject()})
	}
}

// close rejects all statuses that have no reply yet, after the term has ended.
func (p *pipeline) close() {
	defer p.flush()
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	for _, pending := range p.waiting {
		p.finishLocked(pending, errUnavailable.Response())
	}
	p.waiting = nil
	for r := range p.table.open {
		p.abandonLocked(r, errUnavailable)
	}
}
