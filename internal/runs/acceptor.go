package runs

import (
	"strconv"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// headerHalf marks a delta whose text the owner has changed because of a split surrogate pair. Its
// value is text.Delta.Half, in hexadecimal.
const headerHalf = "Status-Run-Half"

// headerOwnID has the message id of a delta whose duplicates only the owner recognizes. Recovery needs it.
const headerOwnID = "Status-Run-Id"

// headerUnanswered has text.Delta.Unanswered, for recovery.
const headerUnanswered = "Status-Run-Unanswered"

var (
	errInFlight = status.ErrUnavailable.Withf("an earlier try of this delta is still being stored: publish again with the same id")
	errReserved = status.ErrRunReserved.Withf(
		"metadata.state and metadata.run_event are reserved in a run's workflow statuses: use other names")
	errNoRun = status.ErrRunNotFound.Withf("the status names no run")
)

// acceptor checks the statuses that name a run, and passes those of open runs to the pipeline.
type acceptor struct {
	*term
	table       *table
	pipeline    *pipeline
	writer      *writer
	passthrough *passthrough

	// Buffers for the status in progress, guarded by table.mu.
	id     []byte
	header natsproto.Header
}

// submit is batch.Submit on the owner. The caller must flush the pipeline.
func (a *acceptor) submit(valid *ingest.Status) ingest.Verdict {
	verdict := a.take(valid)
	if verdict.Refusal() == errNoRun {
		a.pipeline.flush() // it must not overtake the statuses before it
		return a.passthrough.storeWithoutRun(valid)
	}
	return verdict
}

// take is submit for a status of a run that exists. Otherwise it returns errNoRun.
func (a *acceptor) take(valid *ingest.Status) ingest.Verdict {
	a.table.mu.Lock()
	defer a.table.mu.Unlock()
	entry, run := a.awaitRunLocked(valid.Conversation, valid.Run.Run)
	if statusErr := a.checkTargetLocked(valid, entry, run); statusErr != nil {
		return ingest.Rejected(statusErr)
	}

	id := a.scopedIDLocked(valid, run)
	delta, parseErr := text.Parse(valid.Category, valid.Run, id, valid.Data, run.rec.Replace)
	pending := a.pipeline.newPendingLocked(delta, valid.Reply)
	pending.attempt = run.rec.LaterAttempt()
	pending.hasPublishersID = ingest.IsPublishersID(id)
	a.table.recordHeartbeatLocked(run, pending.sent)
	a.noteWriterLocked(run, pending, id)

	storedSeq, reuseErr := run.text.RetryOf(&pending.Delta)
	switch {
	case storedSeq != 0:
		a.pipeline.replyAfterJournalLocked(run, pending, journal.DuplicateAck(storedSeq))
		return ingest.Taken
	case entry.State.Ended(), run.interruption != "":
		return ingest.Rejected(state.EndedError(entry.ID))
	case parseErr != nil:
		return ingest.Rejected(parseErr)
	case reuseErr != nil:
		return ingest.Rejected(reuseErr)
	case run.closing:
		a.pipeline.trackLocked(pending)
		run.deferred = append(run.deferred, pending)
		return ingest.Taken
	case pending.OwnerDetectsDuplicates() && run.text.IsReserved(pending.ID):
		return ingest.Rejected(errInFlight)
	case pending.HasPart() && !pending.ChangesText():
		a.pipeline.replyAfterJournalLocked(run, pending, journal.StoredAck(max(run.seq, 1)))
		return ingest.Taken
	}
	if statusErr := a.sendNewLocked(valid, run, pending, id); statusErr != nil {
		return ingest.Rejected(statusErr)
	}
	return ingest.Taken
}

// scopedIDLocked returns the message id under which a status of the run is stored, or "". The result is
// valid until table.mu is released.
func (a *acceptor) scopedIDLocked(valid *ingest.Status, r *run) string {
	id := textenc.BorrowString(valid.Header.Value(status.HeaderMsgID))
	if id == "" {
		return id
	}
	a.id = r.appendScopedID(a.id[:0], valid.Category, id)
	return textenc.BorrowString(a.id)
}

// checkTargetLocked returns an error unless the status is for the current attempt of a run in memory,
// and cannot be mistaken for an event. entry and run may be nil.
func (a *acceptor) checkTargetLocked(valid *ingest.Status, entry *catalog.Entry, run *run) *status.Error {
	if entry == nil || !entry.State.Ended() {
		for _, id := range valid.Impersonates {
			if a.table.catalog.Lookup(valid.Conversation, id) != nil {
				return errReserved
			}
		}
	}
	switch {
	case a.table.isDeletedLocked(valid.Conversation, valid.Run.Run, entry, valid.Began):
		return runop.DeletedError(valid.Run.Run)
	case entry == nil:
		return errNoRun
	case a.deps.isHidden(entry):
		return hiddenError(entry.ID)
	case !entry.HasStarted() || a.ctx.Err() != nil:
		return errUnavailable
	case run == nil:
		return state.EndedError(entry.ID)
	}
	return run.rec.CheckStatusAttempt(valid.Run)
}

// sendNewLocked passes a status that the run does not have yet to the pipeline, if its key and the
// limits allow it. id is its scoped message id, if it has one.
func (a *acceptor) sendNewLocked(valid *ingest.Status, run *run, pending *pendingStatus, id string) *status.Error {
	data, isJoined := run.text.Canonicalize(&pending.Delta, valid.Run, run.rec.Attempt, valid.Data)
	if data == nil {
		data = valid.Data
	}
	if statusErr := a.checkPartLocked(run, pending, valid.Key); statusErr != nil {
		return statusErr
	}
	if statusErr := a.checkLimitsLocked(run, pending); statusErr != nil {
		if pending.isPlain() { // the worker gets no error, and would continue after the gap
			run.interruptLocked(state.ReasonRejected + statusErr.Description)
			a.writer.scheduleMaintenanceLocked(run)
		}
		return statusErr
	}
	a.header = pending.appendHeader(a.header[:0], valid.Header, id)
	if run.parentMark != "" {
		a.header = natsproto.AppendField(a.header, runscope.HeaderParent, run.parentMark)
	}
	if pending.HasPart() {
		var position [32]byte
		a.header = natsproto.AppendField(a.header, runop.HeaderTextPosition,
			run.text.PositionOf(&pending.Delta, run.rec.CurrentAttempt()).Append(position[:0]))
	}
	if isJoined {
		a.header = natsproto.AppendField(a.header, headerHalf, strconv.FormatInt(int64(pending.Half), 16))
	}
	if pending.HasPart() && pending.isPlain() && !run.text.Received().HasUnanswered {
		pending.Unanswered = true
		a.header = natsproto.AppendField(a.header, headerUnanswered, "true")
	}
	a.table.reserveLocked(run, &pending.Delta)
	a.pipeline.sendLocked(run, pending, a.header, data)
	if run.rec.Queued && run.rec.IsTakenByStatus(pending.HasPart(), run.Family()) {
		run.written = true
		a.writer.checkRunLocked(run.Entry)
	}
	return nil
}

// noteWriterLocked recognizes a library's delta. A standalone owner knows all that STATUS has stored, so
// it recognizes the duplicates by itself. In a cluster, a deposed owner's write can arrive after the
// next one's recovery, and only JetStream sees both.
func (a *acceptor) noteWriterLocked(r *run, pending *pendingStatus, id string) {
	writer, number := runop.ParseDeltaID(id)
	pending.followsPace = number != 0 && pending.HasPart()
	if pending.followsPace && !a.deps.Clustered {
		r.pruneMissingLocked() // while the text still knows the writer's last id
		pending.Writer = text.HashID(writer)
		pending.Number = number
	}
}

// appendHeader appends a status's header, and marks it as one of a run. id is its scoped message id, if
// it has one.
func (ps *pendingStatus) appendHeader(dst, header natsproto.Header, id string) natsproto.Header {
	for name, value := range header.All() {
		if string(name) != status.HeaderMsgID && string(name) != status.HeaderRun {
			dst = natsproto.AppendField(dst, name, value)
		}
	}
	kind := status.RunHeaderStatus
	if ps.HasPart() {
		kind = status.RunHeaderDelta
	}
	dst = natsproto.AppendField(dst, status.HeaderRun, kind)
	switch {
	case ps.OwnerDetectsDuplicates():
		return natsproto.AppendField(dst, headerOwnID, id)
	case id != "":
		return natsproto.AppendField(dst, status.HeaderMsgID, id)
	}
	return dst
}

// awaitRunLocked returns the entry and the run, if any, once its text is loaded and it may send another
// status. It releases the lock while it waits.
func (a *acceptor) awaitRunLocked(c status.ConversationID, id string) (*catalog.Entry, *run) {
	for {
		e := a.table.catalog.Lookup(c, id)
		r := a.table.loaded[e]
		if r == nil {
			return e, nil
		}
		isReady := !r.unloaded && a.pipeline.hasRoomLocked(r)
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

func (a *acceptor) checkLimitsLocked(r *run, pending *pendingStatus) *status.Error {
	switch _, known := r.text.Parts[pending.Part]; {
	case !pending.HasPart():
		return nil
	case !known && len(r.text.Parts) >= a.opts.Parts:
		return status.ErrRunLimit.Withf("run %q has %d parts, which is the limit (runs.parts)", r.ID, len(r.text.Parts))
	case r.text.BytesWith(&pending.Delta) > a.opts.TextBytes:
		return status.ErrRunLimit.Withf("the text of run %q would exceed %d bytes (runs.text)", r.ID, a.opts.TextBytes)
	}
	return a.table.admitLocked(r.Conversation, len(pending.Text))
}

// checkPartLocked rejects a delta for a text part that its key may not extend.
func (a *acceptor) checkPartLocked(r *run, pending *pendingStatus, key string) *status.Error {
	for _, cat := range r.text.Parts[pending.Part] {
		if cat != pending.Category && !a.deps.MayPublish(key, r.Conversation, pending.Category, cat) {
			return status.ErrNotGranted.Withf("part %q has text of another category: keep each part in one category", pending.Part)
		}
	}
	return nil
}
