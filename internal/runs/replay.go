package runs

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/internal/store/directget"
	"github.com/statuswire/statuswire/status"
)

// replay brings one run up to date during recovery. STATUS can be ahead of RUNS because of
// statuses in flight at a crash, statuses that an owner of release db59649 had not copied yet,
// or a backup, which copies RUNS first.
type replay struct {
	*run
	record   record
	changed  bool   // the record has to be written again
	after    uint64 // sequence of STATUS up to which the record and the chunks are complete
	missing  int    // bytes of acknowledged text that were not found so far
	found    []replayedStatus
	outdated bool // STATUS has a restart or an update that the record lacks, which cannot be replayed
}

// replayedStatus is a run's status read back from STATUS.
type replayedStatus struct {
	*pendingStatus
	seq   uint64
	event *event // nil for a publisher's status
}

// catchUp applies the journal, and then the statuses that RUNS lacks, up to sequence last. It
// publishes the pending events that STATUS lacks, and ends the runs that cannot continue.
func (o *owner) catchUp(runs []*run, journal map[*run][]journalEntry, last uint64) error {
	replays := make([]*replay, len(runs))
	for i, r := range runs {
		p := &replay{run: r, record: r.rec, after: min(r.seq, last)}
		p.missing = o.applyJournal(r, journal[r]) - r.length
		p.changed = r.seq > last || r.rec.Pending != nil // STATUS was re-created, or is from a backup
		r.seq = min(r.seq, last)
		if e := r.rec.Pending; e != nil {
			o.audit(r, *e, r.rec.PendingKey) // may repeat an earlier audit record
		}
		replays[i] = p
	}
	if err := o.findStatuses(replays, last); err != nil {
		return err
	}
	return inParallel(replays, func(p *replay) error {
		if err := o.finishReplay(p); err != nil {
			return fmt.Errorf("recover run %q of conversation %s: %w", p.id, p.c, err)
		}
		return nil
	})
}

// findStatuses passes each replay its run's statuses in (replay.after, last].
func (o *owner) findStatuses(replays []*replay, last uint64) error {
	byConversation := map[status.ConversationID]map[string]*replay{}
	for _, p := range replays {
		if byConversation[p.c] == nil {
			byConversation[p.c] = map[string]*replay{}
		}
		byConversation[p.c][p.id] = p
	}
	var all, quiet []*selection
	for c, byID := range byConversation {
		s := &selection{filter: status.ConversationSubjects(c), after: last, visit: func(m directget.Message) {
			if m.Header.Get(status.HeaderRun) != "" {
				fields := status.RunFieldsOf(m.Data)
				if p := byID[fields.Run]; p != nil && m.Sequence > p.after {
					p.add(fields, m.Sequence, m.Header, m.Data)
				}
			}
		}}
		for _, p := range byID {
			if s.after = min(s.after, p.after); p.seq > p.after { // the journal shows that it has later statuses
				s.last = last
			}
		}
		if all = append(all, s); s.last == 0 && s.after < last {
			quiet = append(quiet, s)
		}
	}
	reader := bulkReader{nc: o.deps.Reads, stream: streamStatus, current: last, filterOf: func(subject string) string {
		c, _, _ := status.ParseSubject(subject) // any other subject matches no selection
		return status.ConversationSubjects(c)
	}}
	if err := reader.findLast(o.ctx, quiet); err != nil {
		return err
	}
	for _, s := range quiet {
		s.last = min(s.last, last)
	}
	return reader.read(o.ctx, all)
}

func (p *replay) add(fields status.RunFields, seq uint64, h nats.Header, data []byte) {
	if h.Get(status.HeaderRun) == status.RunHeaderEvent {
		var m struct{ Metadata *event }
		if json.Unmarshal(data, &m) == nil && m.Metadata != nil {
			p.outdated = p.outdated || (m.Metadata.Kind == eventRestarted || m.Metadata.Kind == eventUpdated) && m.Metadata.Rev > p.record.Rev
			p.found = append(p.found, replayedStatus{&pendingStatus{}, seq, m.Metadata})
		}
		return
	}
	if p.record.checkStatusAttempt(fields) != nil && p.record.attempt() > 1 {
		return // a deposed owner stored it late
	}
	cat, _ := status.CategoryOf(data)
	f, _ := p.newPendingStatus(cat, fields, h.Get(status.HeaderMsgID), data)
	if f.part != "" && seq <= p.seq { // it was in the journal
		return
	}
	if f.restoreHalf(h); f.part != "" {
		p.missing -= lengthOf(f.text)
	}
	p.found = append(p.found, replayedStatus{f, seq, nil})
}

func (o *owner) finishReplay(p *replay) error {
	gap, err := o.mayHaveGap(p)
	if err == nil && (p.changed || p.found != nil) {
		err = o.ensureText(p.run)
	}
	if err != nil {
		return err
	}
	o.mu.Lock()
	damaged := p.missing > 0 || p.interruption != "" // set while its text was loaded
	switch {
	case p.record.Restored, p.outdated:
		p.interrupt(reasonRestored)
	case p.record.StartedAt.Before(o.writesLostAt) && p.record.KeptAt.Before(o.writesLostAt):
		p.interrupt(reasonPowerCut)
	case damaged:
		p.interrupt(reasonDamaged)
	case gap:
		p.interrupt(reasonExpired)
	}
	journaled := p.length
	for _, m := range p.found {
		o.applyReplayed(p, m, gap || damaged || p.outdated)
	}
	if len(p.unsaved) > 0 {
		o.busy[p.run] = struct{}{} // the next checkpoint saves what the journal has
	}
	mustSave, interrupted := p.length > journaled, p.interruption != ""
	o.mu.Unlock()
	if mustSave {
		_, err = o.save(p.run)
	}
	if err == nil && p.changed {
		err = o.publishPending(p.run, p.record)
	}
	if err != nil || !interrupted {
		return err
	}
	return o.failIfInterrupted(p.run)
}

// applyReplayed applies a status, unless it would continue the run after a gap. The caller must
// hold mu.
func (o *owner) applyReplayed(p *replay, m replayedStatus, gap bool) {
	switch e := m.event; {
	case e != nil && e.Rev == p.record.Rev:
		p.record.Pending = nil
	case gap, m.part != "" && p.record.State.Ended(): // the latter is a late write of a deposed owner
		return
	case e != nil && e.Rev == p.record.Rev+1:
		p.record.Pending = nil
		p.record, p.changed = p.record.apply(*e), true
	}
	o.reserve(p.run, m.pendingStatus)
	p.append(m.pendingStatus, m.seq)
}

// mayHaveGap reports whether STATUS has later statuses of the run than RUNS, but retention has
// removed statuses in between. There is no way to tell whether those belonged to the run.
func (o *owner) mayHaveGap(p *replay) (bool, error) {
	var subjects []string // subjects of the deltas
	events := false
	for _, m := range p.found {
		events = events || m.event != nil && m.event.Rev > p.record.Rev
		if subject := status.Subject(p.c, m.category); m.part != "" && !slices.Contains(subjects, subject) {
			subjects = append(subjects, subject)
		}
	}
	if subjects == nil && !events {
		return false, nil
	}
	var info jetstream.StreamInfo
	err := api(o.ctx, o.deps.Reads, "INFO."+streamStatus, map[string]string{"subjects_filter": status.ConversationSubjects(p.c)}, &info)
	if err != nil || info.State.FirstSeq > p.seq+1 {
		return true, err
	}
	for subject, count := range info.State.Subjects {
		if limit := info.Config.MaxMsgsPerSubject; limit <= 0 || count < uint64(limit) || !events && !slices.Contains(subjects, subject) {
			continue
		}
		if oldest, err := fetch(o.ctx, o.deps.Reads, streamStatus, query{Seq: 1, Next: subject}); err != nil || oldest.Seq > p.seq+1 {
			return true, err
		}
	}
	return false, nil
}
