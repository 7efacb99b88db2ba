package runs

import (
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/deltaid"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// Header values, shared by all messages.
var (
	kindDelta  = []string{status.RunHeaderDelta}
	kindStatus = []string{status.RunHeaderStatus}
)

// headerHalf marks a delta whose text the owner has changed because of a split surrogate pair. Its
// value is text.Delta.Half, in hexadecimal.
const headerHalf = "Status-Run-Half"

// headerOwnID has the message id of a delta whose duplicates only the owner recognizes. Recovery needs it.
const headerOwnID = "Status-Run-Id"

var (
	errInFlight = status.ErrUnavailable.Withf("an earlier try of this delta is still being stored: publish again with the same id")
	errReserved = status.ErrRunReserved.Withf(
		"metadata.state and metadata.run_event are reserved in a run's workflow statuses: use other names")
	errNoRun = status.ErrRunNotFound.Withf("the status names no run")
)

// acceptor checks the statuses that name a run, and passes those of open runs to the pipeline.
type acceptor struct {
	*term
	table    *table
	pipeline *pipeline
	writer   *writer
	relay    *relay
}

// submit is Service.Submit on the owner. The caller must flush the pipeline.
func (a *acceptor) submit(s *submission) (bool, *status.Error) {
	taken, statusErr := a.take(s)
	if statusErr == errNoRun {
		return a.relay.storeWithoutRun(s)
	}
	return taken, statusErr
}

// take is submit for a status of a run that exists. Otherwise it returns errNoRun.
func (a *acceptor) take(sub *submission) (bool, *status.Error) {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	entry, run := a.awaitRun(sub.conversation, sub.fields.Run)
	if statusErr := a.checkTarget(sub, entry, run); statusErr != nil {
		return false, statusErr
	}

	id := sub.msg.Header.Get(status.HeaderMsgID)
	if id != "" && sub.msg.Header[status.HeaderRun] == nil { // with that header, an earlier Submit has scoped it
		id = run.scopedID(sub.category, id)
	}
	delta, parseErr := text.Parse(sub.category, sub.fields, id, sub.msg.Data, run.rec.Replace)
	pending := &pendingStatus{Delta: delta, attempt: run.rec.LaterAttempt(), reply: sub.msg.Reply, sent: time.Now()}
	a.table.recordHeartbeat(run, pending.sent)
	a.noteWriter(run, pending, id)

	storedSeq, reuseErr := run.text.RetryOf(&pending.Delta)
	switch {
	case storedSeq != 0:
		a.pipeline.replyAfterJournal(run, pending, journal.DuplicateAck(storedSeq))
		return true, nil
	case entry.State.Ended(), run.interruption != "":
		return false, state.EndedError(entry.ID)
	case parseErr != nil:
		return false, parseErr
	case reuseErr != nil:
		return false, reuseErr
	case run.closing:
		a.pipeline.track(pending)
		run.deferred = append(run.deferred, pending)
		return true, nil
	case pending.Writer != 0 && run.text.IsReserved(pending.ID):
		return false, errInFlight
	case pending.Part != "" && !pending.ChangesText():
		a.pipeline.replyAfterJournal(run, pending, journal.StoredAck(max(run.seq, 1)))
		return true, nil
	}
	statusErr := a.sendNew(sub, run, pending, id)
	return statusErr == nil, statusErr
}

// checkTarget returns an error unless the status is for the current attempt of a run in memory, and
// cannot be mistaken for an event. entry and run may be nil. The caller must hold table.mu.
func (a *acceptor) checkTarget(sub *submission, entry *catalog.Entry, run *run) *status.Error {
	if entry == nil || !entry.State.Ended() {
		for _, id := range sub.claims {
			if a.table.catalog.Lookup(sub.conversation, id) != nil {
				return errReserved
			}
		}
	}
	switch {
	case entry == nil:
		return errNoRun
	case entry.State == "" || a.ctx.Err() != nil:
		return errUnavailable
	case entry.Tombstone:
		return deletedError(entry.ID)
	case run == nil:
		return state.EndedError(entry.ID)
	}
	return run.rec.CheckStatusAttempt(sub.fields)
}

// sendNew passes a status that the run does not have yet to the pipeline, if its key and the limits
// allow it. id is its scoped message id, if it has one. The caller must hold table.mu.
func (a *acceptor) sendNew(sub *submission, run *run, pending *pendingStatus, id string) *status.Error {
	msg := run.canonicalize(pending, sub.fields, sub.msg)
	if statusErr := a.checkPart(run, pending, sub.key); statusErr != nil {
		return statusErr
	}
	if statusErr := a.checkLimits(run, pending); statusErr != nil {
		if pending.reply == "" { // the worker gets no error, and would continue after the gap
			run.interrupt(state.ReasonRejected + statusErr.Description)
			a.writer.scheduleMaintenance(run)
		}
		return statusErr
	}
	pending.setHeaders(msg, id)
	a.table.reserve(run, &pending.Delta)
	a.pipeline.send(run, pending, msg)
	if run.rec.Queued && run.rec.IsTakenByStatus(pending.Part != "", run.Family()) {
		run.written = true
		a.writer.checkRun(run.Entry)
	}
	return nil
}

// noteWriter recognizes a library's delta. A standalone owner knows all that STATUS has stored, so it
// recognizes the duplicates by itself. In a cluster, a deposed owner's write can arrive after the
// next one's recovery, and only JetStream sees both. The caller must hold table.mu.
func (a *acceptor) noteWriter(r *run, pending *pendingStatus, id string) {
	writer, number := deltaid.Parse(id)
	pending.followsPace = number != 0 && pending.Part != ""
	if pending.followsPace && !a.deps.Clustered {
		r.pruneMissing() // while the text still knows the writer's last id
		pending.Writer = text.HashID(writer)
		pending.Number = number
	}
}

// setHeaders marks the message as one of a run. id is its scoped message id, if it has one.
func (ps *pendingStatus) setHeaders(m *nats.Msg, id string) {
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	m.Header[status.HeaderRun] = kindStatus
	if ps.Part != "" {
		m.Header[status.HeaderRun] = kindDelta
	}
	switch {
	case ps.Writer != 0:
		delete(m.Header, status.HeaderMsgID)
		m.Header[headerOwnID] = []string{id}
	case id != "":
		m.Header[status.HeaderMsgID] = []string{id}
	}
}

// awaitRun returns the entry and the run, if any, once its text is loaded and it may send another
// status. The caller must hold table.mu, which is released while waiting.
func (a *acceptor) awaitRun(c status.ConversationID, id string) (*catalog.Entry, *run) {
	for {
		e := a.table.catalog.Lookup(c, id)
		r := a.table.loaded[e]
		if r == nil {
			return e, nil
		}
		isReady := !r.unloaded && a.pipeline.hasRoom(r)
		if isReady || a.ctx.Err() != nil {
			return e, r
		}
		unloaded := r.unloaded
		a.table.mu.Unlock()
		a.pipeline.flush() // the earlier statuses of a batch must not wait
		if unloaded {
			_ = a.writer.useText(r) // a failure has ended the term
		} else {
			pause.For(a.ctx.Done(), batchWindow)
		}
		a.table.mu.Lock()
	}
}

func (a *acceptor) checkLimits(r *run, pending *pendingStatus) *status.Error {
	switch _, known := r.text.Parts[pending.Part]; {
	case pending.Part == "":
		return nil
	case !known && len(r.text.Parts) >= a.opts.Parts:
		return status.ErrRunLimit.Withf("run %q has %d parts, which is the limit (runs.parts)", r.ID, len(r.text.Parts))
	case r.text.BytesWith(&pending.Delta) > a.opts.TextBytes:
		return status.ErrRunLimit.Withf("the text of run %q would exceed %d bytes (runs.text)", r.ID, a.opts.TextBytes)
	}
	return a.table.admit(r.Conversation, len(pending.Text))
}

// checkPart rejects a delta for a text part that its key may not extend. The caller must hold
// table.mu.
func (a *acceptor) checkPart(r *run, pending *pendingStatus, key string) *status.Error {
	for _, cat := range r.text.Parts[pending.Part] {
		if cat != pending.Category && !a.deps.MayPublish(key, r.Conversation, pending.Category, cat) {
			return status.ErrNotGranted.Withf("part %q has text of another category: keep each part in one category", pending.Part)
		}
	}
	return nil
}

// canonicalize applies text.Text.Canonicalize. It does not modify m. The caller must hold table.mu.
func (r *run) canonicalize(pending *pendingStatus, fields status.RunFields, m *nats.Msg) *nats.Msg {
	data, joined := r.text.Canonicalize(&pending.Delta, fields, r.rec.Attempt, m.Data)
	if data == nil {
		return m
	}
	out := &nats.Msg{Subject: m.Subject, Header: nats.Header{}, Data: data}
	maps.Copy(out.Header, m.Header)
	if joined {
		out.Header[headerHalf] = []string{strconv.FormatInt(int64(pending.Half), 16)}
	}
	return out
}
