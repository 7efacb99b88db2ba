package history

import "context"

// lost is what retention has dropped of what a replay wants.
type truncation struct {
	// begin is not 0 when the stream begins too late for one of the subjects:
	// its first sequence.
	streamFirst uint64
	// subjects holds the oldest message of each subject that the limit per
	// subject has cut.
	subjects map[string]uint64
}

// first is the first sequence that could still be had; 0 when nothing is lost.
func (l truncation) first() uint64 {
	first := l.streamFirst
	for _, oldest := range l.subjects {
		if first == 0 || oldest < first {
			first = oldest
		}
	}
	return first
}

// skip moves the place behind what is lost, so that it is reported once.
func (p *Replay) skip(l truncation) {
	if l.streamFirst > 0 {
		p.after = max(p.after, l.streamFirst-1)
	}
	for subject, oldest := range l.subjects {
		p.seen[subject] = max(p.seen[subject], oldest-1)
	}
}

// lost compares the place with what the stream holds after read was read. What
// is in read was there then, even if it is dropped by now. It cuts read where it
// would hide that something was dropped while it was read.
func (p *Replay) detectTruncation(ctx context.Context, read *readResult, state streamState) (truncation, error) {
	if state.epoch != p.epoch {
		if p.pass = nil; !p.epochFixed {
			p.epoch = state.epoch
		}
		return truncation{}, ErrEpochMismatch
	}
	// The answers may come from two servers, each with its own last message.
	if p.highestPosition() > max(state.last, p.pass.upTo) {
		if state.leaderless {
			return truncation{}, ErrUnavailable
		}
		return truncation{}, ErrAheadOfStream
	}
	oldestStored, err := p.oldestOfFullSubjects(ctx, state)
	if err != nil {
		return truncation{}, err
	}
	first, dropped := state.first, state.droppedBefore()
	if m := read.oldest; m != nil && m.Sequence < first {
		read.trimAtGap(m.Sequence, first)
		first, dropped = m.Sequence, m.Time
	}
	oldestRead := oldestOfEach(oldestStored, read.messages)
	for subject, was := range oldestRead {
		read.trimAtGap(was.Sequence, oldestStored[subject].Sequence)
	}
	var l truncation
	// What was dropped before Since was not wanted.
	if p.lowestPosition()+1 < first && !p.filter.since.After(dropped) {
		l.streamFirst = first
	}
	for subject, m := range oldestStored {
		m = older(m, oldestRead[subject])
		if m.Sequence > max(p.positionOf(subject)+1, l.streamFirst) && !p.filter.since.After(m.Time) {
			if l.subjects == nil {
				l.subjects = map[string]uint64{}
			}
			l.subjects[subject] = m.Sequence
		}
	}
	return l, nil
}

// older is the message of the two that came first. A zero one is none.
func older(a, b Message) Message {
	if a.Sequence == 0 || b.Sequence != 0 && b.Sequence < a.Sequence {
		return b
	}
	return a
}

// cutSubjects returns what is now the oldest message of each subject that has news
// and is full; a zero one when it has none any more.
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

// oldestOfEach returns the first message of each subject that is in of.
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

// highest is the highest position of the place.
func (p *Replay) highestPosition() uint64 {
	highest := p.after
	for _, position := range p.seen {
		highest = max(highest, position)
	}
	return highest
}
