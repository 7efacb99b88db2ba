package intake

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// sendReady sends the next write of each lane whose turn has come, until transit stops.
func (t *transit) sendReady() {
	f := newForwarder(t.service, t.service.deps.Runs.NewBatch(ingest.InOrder))
	var lanes []*lane
	for {
		select {
		case <-t.hasReady:
		case <-t.tasks.Done():
			return
		}
		t.mu.Lock()
		lanes, t.ready = t.ready, lanes[:0]
		t.mu.Unlock()

		t.sendingMu.Lock()
		for _, l := range lanes {
			t.sendWrite(f, l)
		}
		f.flush()
		t.sendingMu.Unlock()
		t.giveBack(lanes)
	}
}

// giveBack ends the use of taken lanes.
func (t *transit) giveBack(lanes []*lane) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range lanes {
		l.isTaken = false
		t.advanceLocked(l)
	}
	clear(lanes)
}

func (t *transit) sendWrite(f *forwarder, l *lane) {
	t.beginWrite(l)
	for p := t.next(l); p != nil; p = t.next(l) {
		refusal, report := t.service.recheck(p)
		switch {
		case t.service.opts.Storable() != nil: // second, because an outage also fails the check of the sender
			t.doubt(l)
		case refusal != nil:
			t.mu.Lock()
			t.refuseLocked(p, refusal, report)
			t.unlock()
		default:
			t.send(f, p)
		}
	}
	t.sendChain(f, l, f.links)
	clear(f.links)
	f.links = f.links[:0]
}

func (t *transit) beginWrite(l *lane) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !l.hasRefusal {
		l.writeLimit = min(2*l.writeLimit, maxWrite)
	}
	l.hasRefusal = false
	t.lastWrite++
	l.write = t.lastWrite
	// This node may have missed a deletion during a long wait.
	if min(time.Since(l.queue[0].arrivedAt), time.Since(l.repairedAt)) > replyTimeout {
		l.isInDoubt = true
	}
}

// next moves the next passage of a write from the queue to the flight. It returns nil at the end of the write.
func (t *transit) next(l *lane) *passage {
	t.mu.Lock()
	defer t.unlock()
	for len(l.queue) > 0 && len(l.flight) < l.writeLimit && !l.isInDoubt && !l.hasRefusal {
		if len(l.flight) > 0 && !t.mayFollow(l, l.queue[0]) {
			break
		}
		p := l.pop()
		l.flight = append(l.flight, p)
		if p.isDiscarded {
			t.rejectLocked(p, ingest.Deleted(p.Conversation, p.published().Data))
		}
		if !p.isSettled {
			return p
		}
	}
	return nil
}

// mayFollow reports whether a passage can join the write under way. In a cluster, it could be stored without the
// one before it if it took another way.
func (t *transit) mayFollow(l *lane, p *passage) bool {
	before := l.flight[len(l.flight)-1]
	switch {
	case !t.service.opts.Clustered || !before.isKept:
		return true
	case t.isLink(before):
		return t.isLink(p) && !l.isRepeating
	default:
		return p.isKept && p.isForRuns
	}
}

// recheck returns an error, and the way to report it, if a passage may no longer be stored after its wait.
func (s *Service) recheck(p *passage) (*status.Error, func(*ingest.Published, *status.Error)) {
	if refusal := s.checkSender(&p.heldStatus); refusal != nil {
		return refusal, s.discard
	}
	if s.wasDeleted(&p.heldStatus) {
		return ingest.Deleted(p.Conversation, p.published().Data), s.reject
	}
	return s.checkOwners(p.Conversation, p.began), s.reject
}

func (t *transit) send(f *forwarder, p *passage) {
	if p.isForRuns && !p.isKept && t.handOver(f, p) {
		return
	}
	mayOffer := p.isForRuns && p.isKept
	if !t.beginTry(p) || mayOffer && t.offerKept(f, p) {
		return
	}
	if t.isLink(p) {
		f.links = append(f.links, p)
		return
	}
	f.publishPassage(p)
}

// beginTry reports false if a late reply has settled the passage.
func (t *transit) beginTry(p *passage) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.isSettled {
		return false
	}
	if p.tries > 0 {
		t.service.counts.repeated.Add(1)
	}
	p.isKept = !p.isRequest()
	t.noteSentLocked(p, time.Now())
	return true
}

// offerKept passes a try of a kept status to the runs, which reply to transit. It reports false if the status
// belongs to no run.
func (t *transit) offerKept(f *forwarder, p *passage) bool {
	p.lendTo(&f.valid)
	f.reply = t.inbox.AppendPlain(f.reply[:0], p.lane.write, p.token)
	f.valid.Reply = f.reply
	f.flushDirect()
	verdict := f.runs.Submit(&f.valid)
	t.mu.Lock()
	defer t.unlock()
	if refusal := verdict.Refusal(); refusal != nil && p.isOut {
		t.refusedLocked(p, refusal, false)
	}
	return verdict != ingest.Ordinary
}

// handOver passes a status to the runs for good. It reports false if the status belongs to no run.
func (t *transit) handOver(f *forwarder, p *passage) bool {
	p.lendTo(&f.valid)
	o := offer{valid: &f.valid, observers: p.observers}
	verdict := f.submit(&o)
	t.mu.Lock()
	defer t.unlock()
	p.observers = o.observers
	switch refusal := verdict.Refusal(); {
	case refusal != nil:
		t.rejectLocked(p, refusal)
	case verdict == ingest.Taken:
		t.settleLocked(p, ingest.Outcome{})
	default:
		p.isForRuns = false
	}
	return p.isSettled
}

// publishPassage buffers a try of a passage that is in a lane.
func (f *forwarder) publishPassage(p *passage) {
	f.reply = f.service.transit.inbox.AppendTransit(f.reply[:0], p.token)
	_ = f.publish(p.Conversation, p.Category, textenc.BorrowString(f.reply), p.header, p.published().Data) // it is repeated, or times out
}
