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
func (p *pipeline) replyAfterJournal(r *run, f *pendingStatus, response []byte) {
	if r.rec.CancelRequested && status.ErrorOf(response) == nil {
		response = journal.WithField(response, `"cancel_requested":true`)
	}
	if f.followsPace && f.Seq != 0 && p.pace.field != "" {
		response = journal.WithField(response, p.pace.field)
	}
	if f.Seq == 0 && r.awaitingJournal == 0 {
		p.finish(f, response)
		return
	}
	f.run = r
	f.response = response
	r.awaitingJournal++
	p.track(f)
	p.waiting = append(p.waiting, f)
	pause.Wake(p.wake)
}

// finish passes the reply to a status to the outbox. The caller must hold table.mu, unless the status
// was never tracked.
func (p *pipeline) finish(f *pendingStatus, response []byte) {
	if f.tracked != 0 {
		p.inFlightBytes = p.inFlightBytes - f.tracked
		f.tracked = 0
	}
	f.response = response
	f.settle()
	if f.reply != "" {
		p.outbox.add(nats.Msg{Subject: f.reply, Data: response})
	}
}

// reject is finish with an error. An HTTP request reports its own rejection.
func (p *pipeline) reject(c status.ConversationID, f *pendingStatus, reason *status.Error) {
	if p.deps.OnRejected != nil && burstOf(f.reply) == "" {
		p.deps.OnRejected(ingest.Rejection{Conversation: c, Category: f.Category, Reply: f.reply, Err: reason})
	}
	p.finish(f, reason.Response())
}

// replyToDeferred replies to the statuses that arrived while the run ended or restarted. The caller
// must hold table.mu.
func (p *pipeline) replyToDeferred(r *run) {
	for _, f := range r.deferred {
		switch seq, _ := r.text.RetryOf(&f.Delta); {
		case !r.State.Ended():
			p.reject(r.Conversation, f, state.CheckAttempt(r.rec.Run, f.attempt))
		case seq != 0:
			p.finish(f, journal.DuplicateAck(seq))
		default:
			p.reject(r.Conversation, f, state.EndedError(r.ID))
		}
	}
	r.deferred = nil
}

// abandon rejects the run's statuses that have no reply yet. The caller must hold table.mu.
func (p *pipeline) abandon(r *run, reason *status.Error) {
	for _, f := range slices.Concat(r.queue, r.deferred) {
		delete(p.pending, f.ackSubject)
		p.reportUnstored(r, f, reason)
		p.finish(f, reason.Response())
	}
	r.queue = nil
	r.deferred = nil
}

// reportUnstored is Lost for a status that the owner has taken. The caller must hold table.mu.
func (p *pipeline) reportUnstored(r *run, f *pendingStatus, reason *status.Error) {
	isAwaited := f.followsPace && f.reply != ""
	if f.ChangesText() && !isAwaited && countsAsLoss(f.reply, f.ID != 0, reason) {
		p.losses.add(r.key(), loss{Attempt: f.attempt, Hash: f.ID, Unanswered: f.reply == ""})
	}
}

// close rejects all statuses that have no reply yet, after the term has ended.
func (p *pipeline) close() {
	defer p.flush()
	p.table.mu.Lock()
	defer p.table.mu.Unlock()
	for _, f := range p.waiting {
		p.finish(f, errUnavailable.Response())
	}
	p.waiting = nil
	for r := range p.table.open {
		p.abandon(r, errUnavailable)
	}
}
