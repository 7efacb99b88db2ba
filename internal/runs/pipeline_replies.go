package runs

import (
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// replyAfterJournal sends the reply once RUNS has the run's text so far. The caller must hold
// table.mu.
func (p *pipeline) replyAfterJournal(r *run, pending *pendingStatus, response []byte) {
	if r.rec.CancelRequested && status.ErrorOf(response) == nil {
		response = journal.WithField(response, `"cancel_requested":true`)
	}
	if pending.followsPace && pending.Seq != 0 && p.pace.field != "" {
		response = journal.WithField(response, p.pace.field)
	}
	if pending.Seq == 0 && r.awaitingJournal == 0 {
		p.finish(pending, response)
		return
	}
	pending.run = r
	pending.response = response
	r.awaitingJournal++
	p.track(pending)
	p.waiting = append(p.waiting, pending)
	pause.Wake(p.wake)
}

// finish passes the reply to a status to the outbox. The caller must hold table.mu, unless the status
// was never tracked.
func (p *pipeline) finish(pending *pendingStatus, response []byte) {
	if pending.tracked != 0 {
		p.inFlightBytes -= pending.tracked
		pending.tracked = 0
	}
	pending.response = response
	pending.settle()
	if pending.reply != "" {
		p.outbox.add(nats.Msg{Subject: pending.reply, Data: response})
	}
}

// reject is finish with an error. An HTTP request reports its own rejection.
func (p *pipeline) reject(c status.ConversationID, pending *pendingStatus, reason *status.Error) {
	if p.deps.OnRejected != nil && burstOf(pending.reply) == "" {
		p.deps.OnRejected(ingest.Rejection{Conversation: c, Category: pending.Category, Reply: pending.reply, Err: reason})
	}
	p.finish(pending, reason.Response())
}

// replyToDeferred replies to the statuses that arrived while the run ended or restarted. The caller
// must hold table.mu.
func (p *pipeline) replyToDeferred(r *run) {
	for _, pending := range r.deferred {
		switch seq, _ := r.text.RetryOf(&pending.Delta); {
		case !r.State.Ended():
			p.reject(r.Conversation, pending, state.CheckAttempt(r.rec.Run, pending.attempt))
		case seq != 0:
			p.finish(pending, journal.DuplicateAck(seq))
		default:
			p.reject(r.Conversation, pending, state.EndedError(r.ID))
		}
	}
	r.deferred = nil
}

// abandon rejects the run's statuses that have no reply yet. The caller must hold table.mu.
func (p *pipeline) abandon(r *run, reason *status.Error) {
	for _, pending := range slices.Concat(r.queue, r.deferred) {
		delete(p.pending, pending.ackSubject)
		p.reportUnstored(r, pending, reason)
		p.finish(pending, reason.Response())
	}
	r.queue = nil
	r.deferred = nil
}

// reportUnstored is Lost for a status that the owner has taken. The caller must hold table.mu.
func (p *pipeline) reportUnstored(r *run, pending *pendingStatus, reason *status.Error) {
	isAwaited := pending.followsPace && pending.reply != ""
	if pending.ChangesText() && !isAwaited && countsAsLoss(pending.reply, pending.ID != 0, reason) {
		p.losses.add(r.key(), loss{Attempt: pending.attempt, Hash: pending.ID, Unanswered: pending.reply == ""})
	}
}

// close rejects all statuses that have no reply yet, after the term has ended.
func (p *pipeline) close() {
	defer p.flush()
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	for _, pending := range p.waiting {
		p.finish(pending, errUnavailable.Response())
	}
	p.waiting = nil
	for r := range p.table.open {
		p.abandon(r, errUnavailable)
	}
}
