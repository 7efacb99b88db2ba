package runs

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/runs/text"
	"github.com/statuswire/statuswire/status"
)

// replay brings one run up to date during recovery. STATUS can be ahead of RUNS because of
// statuses in flight at a crash, statuses that an owner of release 0.3 had not copied yet,
// or a backup, which copies RUNS first.
type replay struct {
	*run
	next     state.Record // the record after the events found so far
	changed  bool         // the record has to be written again
	after    uint64       // sequence of STATUS up to which the record and the chunks are complete
	missing  int          // bytes of acknowledged text that were not found so far
	found    []replayedStatus
	outdated bool // STATUS has a restart or an update that the record lacks, which cannot be replayed
}

// replayedStatus is a run's status read back from STATUS.
type replayedStatus struct {
	text.Delta
	seq    uint64
	change *state.Event // nil for a publisher's status
}

// catchUp applies the journal, and then the statuses that RUNS lacks, up to sequence last. It
// publishes the pending events that STATUS lacks, and ends the runs that cannot continue.
func (rc *recovery) catchUp(runs []*run, journaled map[*run][]journal.Entry, last uint64) error {
	replays := make([]*replay, len(runs))
	for i, r := range runs {
		p := &replay{run: r, next: r.rec, after: min(r.seq, last)}
		r.spans.Add(r.rec.Seq+1, last)
		acknowledged := rc.applyJournal(r, journaled[r])
		p.missing = acknowledged - r.text.Length
		if p.missing <= 0 { // otherwise chunks were lost, whose text STATUS may still have
			p.after = max(p.after, rc.table.watermark)
		}
		p.changed = r.seq > last || r.rec.Pending != nil // STATUS was re-created, or is from a backup
		r.seq = min(r.seq, last)
		if r.rec.Pending != nil {
			rc.deps.auditPending(&r.rec) // may repeat an earlier audit record
		}
		replays[i] = p
	}
	if err := rc.findStatuses(replays, last); err != nil {
		return err
	}
	return journal.InParallel(replays, func(p *replay) error {
		if err := rc.finishReplay(p); err != nil {
			return fmt.Errorf("recover run %q of conversation %s: %w", p.ID, p.Conversation, err)
		}
		return nil
	})
}

// applyJournal appends the entries that the run's chunks lack, up to the first that does not
// continue its text. It returns the length that the text had after the last entry.
func (rc *recovery) applyJournal(r *run, entries []journal.Entry) (length int) {
	rc.table.mu.Lock()
	defer rc.table.mu.Unlock()
	for _, e := range entries {
		d := e.Delta()
		length = e.Offset + d.Length()
		if e.Offset == r.text.Length {
			rc.table.reserveLocked(r, d)
			r.appendLocked(d, e.Seq)
		}
	}
	return length
}

// findStatuses passes each replay its run's statuses in (replay.after, last].
func (rc *recovery) findStatuses(replays []*replay, last uint64) error {
	byConversation := map[status.ConversationID]map[string]*replay{}
	for _, p := range replays {
		if byConversation[p.Conversation] == nil {
			byConversation[p.Conversation] = map[string]*replay{}
		}
		byConversation[p.Conversation][p.ID] = p
	}
	var all, quiet []*journal.Selection
	for c, byID := range byConversation {
		s := journal.SelectStatuses(c, func(seq uint64, h natsproto.Header, data []byte) {
			fields := status.RunFieldsOf(data)
			if p := byID[fields.Run]; p != nil && seq > p.after {
				p.add(fields, seq, h, data)
			}
		})
		s.After = last
		for _, p := range byID {
			s.After = min(s.After, p.after)
			if p.seq > p.after { // the journal shows that it has later statuses
				s.Last = last
			}
		}
		all = append(all, s)
		if s.Last == 0 && s.After < last {
			quiet = append(quiet, s)
		}
	}
	reader := rc.store.StatusReader(last)
	if err := reader.FindLast(rc.ctx, quiet); err != nil {
		return err
	}
	for _, s := range quiet {
		s.Last = min(s.Last, last)
	}
	return reader.Read(rc.ctx, all)
}

func (p *replay) add(fields status.RunFields, seq uint64, h natsproto.Header, data []byte) {
	if h.Get(status.HeaderRun) == status.RunHeaderEvent {
		var m struct{ Metadata *state.Event }
		if json.Unmarshal(data, &m) == nil && m.Metadata != nil {
			if !m.Metadata.Replayable() && m.Metadata.Rev > p.next.Rev {
				p.outdated = true
			}
			p.found = append(p.found, replayedStatus{seq: seq, change: m.Metadata})
		}
		return
	}
	if p.next.CheckStatusAttempt(fields) != nil && p.next.CurrentAttempt() > 1 {
		return // a deposed owner stored it late
	}
	cat, _ := status.CategoryOf(data)
	id := cmp.Or(h.Get(status.HeaderMsgID), h.Get(headerOwnID))
	delta, _ := text.Parse(cat, fields, id, data, p.rec.Replace)
	if delta.HasPart() && seq <= p.seq { // it was in the journal
		return
	}
	delta.Unanswered = h.Get(headerUnanswered) != ""
	if half, err := strconv.ParseInt(h.Get(headerHalf), 16, 32); err == nil {
		delta.Half = rune(half)
		delta.Sum = 0 // the text that the publisher sent is unknown
	}
	if delta.HasPart() {
		p.missing -= delta.Length()
	}
	p.found = append(p.found, replayedStatus{Delta: delta, seq: seq})
}

func (rc *recovery) finishReplay(replay *replay) error {
	gap, err := rc.mayHaveGap(replay)
	if err == nil && (replay.changed || replay.found != nil) {
		err = rc.storage.ensureText(replay.run)
	}
	if err != nil {
		return err
	}
	rc.table.mu.Lock()
	damaged := replay.missing > 0 || replay.interruption != "" // set while its text was loaded
	switch lost := replay.next.LostWrites(rc.stream.WritesLostAt); {
	case replay.outdated:
		replay.interruptLocked(state.ReasonRestored)
	case lost != "":
		replay.interruptLocked(lost)
	case damaged:
		replay.interruptLocked(state.ReasonDamaged)
	case gap:
		replay.interruptLocked(state.ReasonExpired)
	}
	journaled := replay.text.Length
	for _, m := range replay.found {
		rc.applyReplayedLocked(replay, m, gap || damaged || replay.outdated)
	}
	if replay.text.Drafts() > 0 {
		rc.table.busy[replay.run] = struct{}{} // the next rollover saves what the journal has
	}
	mustSave := replay.text.Length > journaled
	interrupted := replay.interruption != ""
	rc.table.mu.Unlock()
	if mustSave {
		_, err = rc.storage.save(replay.run)
	}
	if err == nil && replay.changed {
		err = rc.writer.publishPending(replay.run, replay.next)
	}
	if err != nil || !interrupted {
		return err
	}
	return rc.writer.failIfInterrupted(replay.run)
}

// applyReplayedLocked applies a status, unless it would continue the run after a gap.
func (rc *recovery) applyReplayedLocked(p *replay, m replayedStatus, gap bool) {
	switch e := m.change; {
	case e != nil && e.Rev == p.next.Rev:
		p.next.Pending = nil
	case gap, m.HasPart() && p.next.State.Ended(): // the latter is a late write of a deposed owner
		return
	case e != nil && e.Rev == p.next.Rev+1:
		p.next.Pending = nil
		p.next = p.next.Apply(*e)
		p.changed = true
	}
	rc.table.reserveLocked(p.run, &m.Delta)
	p.appendLocked(&m.Delta, m.seq)
}

// mayHaveGap reports whether STATUS has later statuses of the run than RUNS, but retention has
// removed statuses in between. There is no way to tell whether those belonged to the run.
func (rc *recovery) mayHaveGap(p *replay) (bool, error) {
	var subjects []string // subjects of the deltas
	events := false
	for _, m := range p.found {
		if m.change != nil && m.change.Rev > p.next.Rev {
			events = true
		}
		if subject := status.Subject(p.Conversation, m.Category); m.HasPart() && !slices.Contains(subjects, subject) {
			subjects = append(subjects, subject)
		}
	}
	if subjects == nil && !events {
		return false, nil
	}
	matters := func(subject string) bool { return events || slices.Contains(subjects, subject) }
	return rc.store.MayHaveExpired(rc.ctx, p.Conversation, max(p.seq, p.after), matters)
}
