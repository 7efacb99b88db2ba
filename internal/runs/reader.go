package runs

import (
	"context"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// reader serves get and list, and the summaries of the latest feed.
type reader struct {
	*term
	table    *table
	storage  *storage
	pipeline *pipeline
	writer   *writer
	previews *previewLoader

	// Guarded by table.mu.
	endedParts  map[textKey]text.Parts // cached by partsOf
	pages       map[pageKey]textPage
	sharedTails map[tailKey]*sharedTails
}

// summary is like view, but omits the fields that can be large.
func (rd *reader) summary(r *run, c call) status.Run {
	v := rd.table.view(r, c)
	v.Questions = nil
	v.Error = nil
	v.UserError = nil
	v.Result = nil
	v.Controllers = nil
	v.TypedResult = nil
	v.KeptUntil = rd.keptUntil(r, c)
	v.FailedAttempts = nil
	return v
}

// keptUntil returns status.Run.KeptUntil.
func (rd *reader) keptUntil(r *run, c call) time.Time {
	if !credential.IsLink(c.User) {
		return time.Time{}
	}
	rd.table.mu.Lock()
	defer rd.table.mu.Unlock()
	return rd.table.catalog.KeptUntil(r.Entry, time.Now()).UTC().Truncate(time.Second)
}

// await implements the long poll of a get request.
func (rd *reader) await(ctx context.Context, r *run, req status.RunRequest) {
	wait, _ := state.ParseWait(req.Wait)
	rd.table.mu.Lock()
	done := r.endsLongPollLocked(req.Rev)
	changed := r.nextChangeLocked()
	rd.table.mu.Unlock()
	if wait == 0 || done {
		return
	}
	select {
	case <-changed:
	case <-time.After(wait):
	case <-ctx.Done():
	case <-rd.ctx.Done():
	}
}

// endsLongPollLocked reports whether a long poll has nothing to wait for. With knownRev it waits for any
// change, and without for a cancel.
func (r *run) endsLongPollLocked(knownRev *uint64) bool {
	switch {
	case r.Deleted, r.State.Ended():
		return true
	case knownRev == nil:
		return r.rec.CancelRequested
	}
	return r.rec.Rev != *knownRev
}

func (rd *reader) get(ctx context.Context, run *run, c call) (status.Run, error) {
	if c.Request.Cursor != "" {
		return rd.getNextPage(ctx, run, c)
	}
	rd.await(ctx, run, c.Request)
	withText := c.Request.Parts == nil || *c.Request.Parts
	run.writeMu.Lock()
	v, view, err := rd.snapshot(ctx, run, c, withText)
	var ends *text.Ends
	if c.Request.Tail {
		ends = run.ends()
	}
	run.writeMu.Unlock()
	v.KeptUntil = rd.keptUntil(run, c)
	if err != nil || !withText {
		return v, err
	}
	rest, err := strictjson.Encode(v) // with many questions, text would not fit into the same message
	switch {
	case err != nil:
	case c.Request.Tail:
		err = rd.addTails(ctx, &v, run, view, ends, pageBytes-len(rest))
	default:
		v.Parts, v.More, err = rd.page(ctx, run, view, 0, pageBytes-len(rest))
	}
	return v, err
}

// getNextPage serves a get request with a cursor.
func (rd *reader) getNextPage(ctx context.Context, r *run, c call) (status.Run, error) {
	cursor := c.Request.Cursor
	var after, upTo uint64
	if _, err := fmt.Sscanf(cursor, "%d-%d", &after, &upTo); err != nil {
		return status.Run{}, status.ErrBadRequest.Withf("cursor %s is not the more of a reply", status.Quote(cursor))
	}
	rd.table.mu.Lock()
	view := textView{r.generation, r.rec.Replace, upTo}
	rd.table.mu.Unlock()
	var err error
	v := rd.summary(r, c)
	v.Parts, v.More, err = rd.page(ctx, r, view, after, pageBytes)
	return v, err
}

// snapshot returns the run and its text, as of the same sequence of STATUS. The caller must hold
// run.writeMu.
func (rd *reader) snapshot(ctx context.Context, run *run, call call, withText bool) (reply status.Run, view textView, err error) {
	if withText && run.rec.Evicted {
		return reply, view, status.ErrRunNotFound.Withf("run %q was deleted to free storage (runs.storage)", run.ID)
	}
	if err := rd.writer.catchUp(run); err != nil {
		return reply, view, err
	}
	if withText && run.unloaded {
		if err := rd.writer.failIfInterrupted(run); err != nil {
			return reply, view, err
		}
	}
	var last uint64
	if withText || call.Request.Wait == "" { // a worker's long poll needs no position
		if last, err = rd.position(ctx, run.Conversation); err == nil {
			err = rd.pipeline.drain(run)
		}
	}
	var seq uint64
	if err == nil {
		seq, err = rd.storage.save(run)
	}
	if err == nil && withText && run.textSeq == 0 && run.chunkBytes > 0 { // it is archived, or ended before this term
		run.textSeq, err = rd.store.LastChunk(ctx, run.key(), run.generation)
		if err == nil && run.textSeq == 0 {
			err = rd.whyMissing(run)
		}
	}
	rd.table.mu.Lock()
	defer rd.table.mu.Unlock()
	reply = run.viewForLocked(call)
	reply.Progress = run.text.Progress
	if withText && call.Request.Tail {
		reply.PartCategories = run.rec.EmptiedParts
		reply.PartOrder = run.partOrder
	}
	// An ended run may be older than STATUS, if that was re-created.
	reply.UpToSeq = max(min(seq, rd.table.lastSeq), last)
	reply.Epoch = rd.stream.ClientEpoch
	return reply, textView{run.generation, run.rec.Replace, run.textSeq}, err
}

// position returns a sequence after which the conversation has no status, and from which a
// subscriber can resume without a gap. The run's own last sequence is not enough: retention may
// have removed that status and all others of the conversation.
func (rd *reader) position(ctx context.Context, c status.ConversationID) (uint64, error) {
	last, err := rd.store.LastStatus(ctx, c)
	if err != nil || last != 0 {
		return last, err
	}
	info, err := rd.table.readRetention()
	return info.LastSeq, err
}
