package runs

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/status"
)

// owner serves the runs for one term. Each of its components uses only the ones above it.
type owner struct {
	*term
	table     *table
	storage   *storage
	pipeline  *pipeline
	batcher   *batcher
	writer    *writer
	acceptor  *acceptor
	reader    *reader
	sweeper   *sweeper
	marker    *watermarker
	leftovers *leftovers

	savesManually bool // see ManualSaves
}

func newOwner(s *Service) *owner {
	tm := newTerm(s)
	t := newTable(tm)
	o := &owner{term: tm, table: t, savesManually: s.savesManually}
	o.storage = &storage{term: tm, table: t, textReads: semaphore.NewWeighted(maxTextReads)}
	o.storage.replaced = newCommitQueue(o.ctx, o.store.CommitRuns, o.storage.removeRecords)
	o.pipeline = newPipeline(t, func(r *run) { o.writer.scheduleMaintenanceLocked(r) })
	o.batcher = &batcher{term: tm, table: t, storage: o.storage, pipeline: o.pipeline}
	o.writer = newWriter(t, o.storage, o.pipeline)
	o.acceptor = &acceptor{term: tm, table: t, pipeline: o.pipeline, writer: o.writer, passthrough: &s.passthrough}
	previews := &previewLoader{term: tm, table: t, storage: o.storage}
	o.reader = &reader{term: tm, table: t, storage: o.storage, pipeline: o.pipeline, writer: o.writer, previews: previews}
	o.sweeper = &sweeper{term: tm, table: t, storage: o.storage, batcher: o.batcher, writer: o.writer}
	o.marker = &watermarker{term: tm, table: t, storage: o.storage, pipeline: o.pipeline, writer: o.writer}
	o.leftovers = &leftovers{term: tm}
	return o
}

// recover begins the term. first is true for the first term of the process.
func (o *owner) recover(first bool) error {
	if err := o.pipeline.start(); err != nil {
		return err
	}
	rc := &recovery{term: o.term, table: o.table, storage: o.storage, writer: o.writer}
	journaled, err := rc.recover(first)
	if err != nil {
		return err
	}
	o.batcher.start(journaled)
	deleted := o.leftovers.start(rc.tombstones, o.stream.LastSeq)
	if first && !o.deps.Clustered { // no client reads yet, and no worker waits
		pause.For(deleted, leftoversWait)
	}
	return o.ctx.Err()
}

func (o *owner) close() {
	o.resign()
	for _, sub := range o.subs {
		_ = sub.Unsubscribe()
	}
	o.batcher.running.Wait()
	o.marker.running.Wait()
	o.leftovers.running.Wait()
	o.pipeline.close()
	o.writer.returnLosses()
}

// execute passes a call to the component that serves it.
func (o *owner) execute(ctx context.Context, call call) (any, error) {
	switch {
	case call.Role == roleAdmin:
		return struct{}{}, o.sweeper.deleteAll(ctx, call.Conversation)
	case call.Losses != nil:
		return struct{}{}, o.writer.recordLosses(journal.Key{Conversation: call.Conversation, Run: call.Request.Run}, call.Losses...)
	case call.Role == roleFeed && call.ListAfter != nil:
		return o.reader.conversationsAfter(*call.ListAfter), nil
	case call.Role == roleFeed:
		return o.reader.summaries(call), nil
	case call.Inspection.Counts:
		return o.reader.countRuns(), nil
	case call.StartsOnly:
		return o.reader.stepStarts(call), nil
	case call.Request.Op == runop.List:
		return o.reader.list(ctx, call)
	case call.Request.Op == runop.Start:
		return o.start(ctx, call)
	case call.Request.Op == opDelete:
		return o.sweeper.deleteRun(ctx, call.Conversation, call.Request.Run)
	}
	if err := o.table.checkDeleted(call); err != nil {
		return nil, err
	}
	reply, err := o.executeOnRun(ctx, call)
	if err != nil || call.Request.Wait != "" { // the run may have been deleted meanwhile
		err = cmp.Or(o.table.checkDeleted(call), err)
	}
	return reply, err
}

// executeOnRun executes a request for a run that must exist.
func (o *owner) executeOnRun(ctx context.Context, call call) (any, error) {
	r, err := o.table.find(ctx, call)
	switch {
	case err != nil:
		return nil, err
	case call.Request.Op == runop.Heartbeat:
		return o.writer.heartbeat(ctx, r, call)
	case call.Request.Op == runop.Get:
		v, err := o.reader.get(ctx, r, call)
		if err == nil {
			err = o.reader.redact(ctx, r, call, &v)
		}
		return v, err
	}
	return o.writer.change(ctx, r, call)
}

// start executes a start request, which may use the id of a deleted run again.
func (o *owner) start(ctx context.Context, c call) (status.Run, error) {
	if err := o.checkSpace(); err != nil {
		return status.Run{}, err
	}
	reply, err := o.writer.start(ctx, c)
	if err != errTombstone {
		return reply, err
	}
	if err := o.sweeper.removeTombstone(c.Conversation, c.Request.Run); err != nil {
		return reply, err
	}
	return o.writer.start(ctx, c)
}

// tick starts the work that is due. Its goroutines exit when the term ends, at the latest.
func (o *owner) tick() {
	o.table.announceChanges()
	disrupted, contact := o.deps.Disruption()
	hasSpace := o.checkSpace() == nil
	o.table.mu.Lock()
	defer o.table.mu.Unlock()
	now := time.Now()
	o.table.advanceClockLocked(now, disrupted, contact)
	for r := range o.table.busy {
		if len(r.queue) > 0 {
			o.pipeline.checkAckTimeoutLocked(r.queue[0], now)
		}
		if len(r.queue) == 0 && r.text.Drafts() == 0 && !r.isBeingWritten() {
			delete(o.table.busy, r)
		}
	}
	o.pipeline.pace.update(now, o.pipeline.token)
	if hasSpace && !o.savesManually {
		o.batcher.startRolloverLocked(now)
		o.marker.startMoveLocked(now)
	}
	o.strays.startTrim(o.ctx, o.store)
	o.writer.checkTimeoutsLocked()
	o.table.startSilenceCheckLocked(now)
	o.table.archiveLocked(now)
	economize(len(o.table.open))
	o.reader.expirePagesLocked(now)
	o.reader.expireTailsLocked(now)
	if hasSpace {
		o.sweeper.startSweepLocked(now)
	}
	if o.deps.Clustered && now.Sub(o.table.retentionReadAt) > time.Minute { // another node may change it
		o.table.retentionReadAt = now
		go func() { _, _ = o.table.readRetention() }()
	}
}
