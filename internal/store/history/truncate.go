package history

import (
	"context"
	"maps"
	"time"
)

// truncation describes the messages of a replay that retention has dropped.
type truncation struct {
	// streamFirst is the first sequence of the stream, or of the conversation if that was trimmed.
	// It is 0 unless it is beyond the position of some subject.
	streamFirst uint64
	// subjects holds the oldest remaining sequence of each subject that was truncated by the
	// per-subject limit.
	subjects map[string]uint64
}

// first returns the first available sequence, or 0 if nothing was truncated.
func (t truncation) first() uint64 {
	first := t.streamFirst
	for _, oldest := range t.subjects {
		if first == 0 || oldest < first {
			first = oldest
		}
	}
	return first
}

// lastRemoved returns a sequence after which retention has removed nothing.
func (t truncation) lastRemoved() uint64 {
	oldest := max(t.streamFirst, 1)
	for _, first := range t.subjects {
		oldest = max(oldest, first)
	}
	return oldest - 1
}

// after returns the part of t that a later position still lacks.
func (t truncation) after(position uint64) truncation {
	later := truncation{subjects: maps.Clone(t.subjects)}
	if t.streamFirst > position+1 {
		later.streamFirst = t.streamFirst
	}
	maps.DeleteFunc(later.subjects, func(_ string, oldest uint64) bool { return oldest <= position+1 })
	return later
}

// skip advances the position past the truncated messages, so that they are reported only once.
func (p *Replay) skip(l truncation) {
	if l.streamFirst > 0 {
		p.after = max(p.after, l.streamFirst-1)
	}
	for subject, oldest := range l.subjects {
		p.seen[subject] = max(p.seen[subject], oldest-1)
	}
}

// detectTruncation compares the position with the stream's state after a read. Messages in read
// count as available even if they have been dropped since. It trims read where it would
// otherwise hide messages dropped during the read.
func (p *Replay) detectTruncation(ctx context.Context, read *readResult, state streamState) (truncation, error) {
	if state.epoch != p.epoch {
		p.pass = nil
		if !p.epochFixed {
			p.epoch = state.epoch
		} else if p.renewEpoch(state.starts) {
			return truncation{}, errEpochRenewed
		}
		return truncation{}, ErrEpochMismatch
	}
	if state.mayMissRemovals(max(p.highestPosition(), p.pass.upTo, read.newest)) {
		p.pass = nil
		return truncation{}, ErrUnavailable
	}
	// The replies may come from two replicas with different last sequences.
	if p.highestPosition() > max(state.last, p.pass.upTo) {
		return truncation{}, ErrAheadOfStream
	}
	oldestStored, err := p.oldestOfFullSubjects(ctx, state)
	if err != nil {
		return truncation{}, err
	}
	first := state.first
	dropped := state.droppedBefore()
	if m := read.oldest; m != nil && m.Sequence < first {
		read.trimAtGap(m.Sequence, first)
		first = m.Sequence
		dropped = m.Time
	}
	oldestRead := oldestOfEach(oldestStored, read.messages)
	for subject, was := range oldestRead {
		read.trimAtGap(was.Sequence, oldestStored[subject].Sequence)
	}
	var l truncation
	// Messages dropped before Since were not selected anyway.
	if p.lowestPosition()+1 < first && !p.filter.since.After(dropped) {
		isLost, err := p.reachesBefore(ctx, first, state)
		if err != nil {
			return truncation{}, err
		}
		if isLost {
			l.streamFirst = first
		}
	}
	// A trim counts from its mark on, although the statuses are deleted later and in any order.
	if trim := p.trimOf(state); p.lowestPosition()+1 < trim.Oldest && !p.filter.since.After(trim.Time) {
		l.streamFirst = max(l.streamFirst, trim.Oldest)
	}
	note := func(subject string, oldest uint64, stored time.Time) {
		if oldest > max(p.positionOf(subject)+1, l.streamFirst) && !p.filter.since.After(stored) {
			if l.subjects == nil {
				l.subjects = map[string]uint64{}
			}
			l.subjects[subject] = max(l.subjects[subject], oldest)
		}
	}
	for subject, m := range oldestStored {
		m = older(m, oldestRead[subject])
		note(subject, m.Sequence, m.Time)
	}
	for subject, m := range state.marks {
		if p.filter.selects(subject) && !isWildcard(subject) && !p.isDeletedUpTo(m) {
			note(subject, m.Oldest, m.Time)
		}
	}
	return l, nil
}

// older returns the message with the lower sequence, ignoring a zero Message.
func older(a, b Message) Message {
	if a.Sequence == 0 {
		return b
	}
	if b.Sequence != 0 && b.Sequence < a.Sequence {
		return b
	}
	return a
}

// oldestOfFullSubjects returns the oldest stored message of each updated subject that is at its
// limit, or a zero Message if the subject is now empty.
func (p *Replay) oldestOfFullSubjects(ctx context.Context, state streamState) (map[string]Message, error) {
	var oldest map[string]Message
	for subject, newest := range p.pass.updated {
		if newest <= p.positionOf(subject) || !state.full(subject) {
			continue
		}
		m, _, err := p.r.getOne(ctx, request{Seq: 1, NextFor: subject})
		if err != nil {
			return nil, err
		}
		if oldest == nil {
			oldest = map[string]Message{}
		}
		oldest[subject] = m
	}
	return oldest, nil
}

// oldestOfEach returns the first of the messages for each of the given subjects.
func oldestOfEach(subjects map[string]Message, messages []Message) map[string]Message {
	if len(subjects) == 0 {
		return nil
	}
	oldest := map[string]Message{}
	for _, m := range messages {
		if _, ok := subjects[m.Subject]; !ok {
			continue
		}
		if _, ok := oldest[m.Subject]; !ok {
			oldest[m.Subject] = m
		}
	}
	return oldest
}

// highestPosition returns the highest position of any subject.
func (p *Replay) highestPosition() uint64 {
	highest := p.after
	for _, position := range p.seen {
		highest = max(highest, position)
	}
	return highest
}
