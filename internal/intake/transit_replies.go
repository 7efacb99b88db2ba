package intake

import (
	"bytes"
	"time"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/status"
)

// maxRefusalTime is how long a lane repeats statuses that get temporary errors while the stream is up. A
// failure of the runs, for example, must not stop the conversation's other statuses for ever.
const maxRefusalTime = 30 * time.Second

// handleReply takes a reply of the stream or the runs. It runs in the connection's read loop.
func (t *transit) handleReply(m *inproc.Msg) {
	subject := textenc.BorrowString(m.Subject)
	if token, isLink := t.inbox.ParseLink(subject); isLink {
		t.handleChainReply(token, m.Data)
		return
	}
	token, write := t.inbox.ParseTransit(subject)
	outcome := parseOutcome(m.Data)
	t.mu.Lock()
	defer t.unlock()
	p := t.sent[token]
	if p == nil {
		return
	}
	// In a cluster, two leaders may reply to one try, and the second reply would be taken for that of a later status.
	isLastReply := !t.service.opts.Clustered && p.tries == 1
	if isLastReply && outcome.Err == nil && len(t.freeTokens) < maxSpare {
		t.freeTokens = append(t.freeTokens, token)
	}
	l := p.lane
	switch {
	case !p.isKept:
		t.answerLocked(p, outcome, m.Data)
		return
	case outcome.Err == nil:
		l.isRepeating = l.isRepeating && outcome.Ack.Duplicate // earlier tries have stored nothing behind a new status
		t.storedLocked(p, outcome.Ack)
	case p.isOut && (write == 0 || write == l.write): // otherwise an earlier try has failed
		t.refusedLocked(p, outcome.Err, write != 0)
	}
	t.advanceLocked(l)
}

// answerLocked passes a reply on to the publisher of a request. An acknowledgement waits for the disk.
func (t *transit) answerLocked(p *passage, outcome ingest.Outcome, reply []byte) {
	subject := p.published().Reply
	if outcome.Err == nil {
		t.committer.add(subject, reply)
		t.settleLocked(p, outcome)
		return
	}
	if len(reply) == 0 { // no responders
		reply = outcome.Err.Response()
	}
	publisher := string(subject)
	response := bytes.Clone(reply)
	t.afterwards = append(t.afterwards, func() { t.service.reply(publisher, response) })
	t.settleLocked(p, outcome)
}

func (t *transit) storedLocked(p *passage, ack ingest.Ack) {
	l := p.lane
	l.refusedSince = time.Time{}
	p.sequence = ack.Sequence
	l.lastSequence = max(l.lastSequence, ack.Sequence)
	t.settleLocked(p, ingest.Outcome{Ack: ack})
}

// refusedLocked decides whether a kept passage gets another try. The owner of the runs repeats its first
// error for the rest of a write, so only that one says anything about its status.
func (t *transit) refusedLocked(p *passage, refusal *status.Error, isFromRuns bool) {
	l := p.lane
	isInherited := isFromRuns && l.hasRefusal
	l.hasRefusal = true
	p.endTry()
	if isInherited {
		l.writeLimit = 1
		return
	}
	if !refusal.Retryable() {
		t.refuseLocked(p, refusal, t.service.rejectKept)
		return
	}
	if l.refusedSince.IsZero() {
		l.refusedSince = time.Now()
	}
	if refusal != errUnacknowledged && time.Since(l.refusedSince) > maxRefusalTime {
		t.rejectLocked(p, refusal)
		return
	}
	p.mayBeStored = true // a run rejects what it has sent when its owner's term ends
	l.isRepeating = true
	l.isInDoubt = true
}

// rejectKept reports the final rejection of a plain status. An owner of release 0.9 takes its reply subject for the
// worker's, and would let the run continue after a delta that exceeds a limit.
func (s *Service) rejectKept(p *ingest.Published, refusal *status.Error) {
	if refusal.Is(status.ErrRunLimit) {
		s.reportLoss(p, errOverloaded)
	}
	s.reject(p, refusal)
}

// failRequests tells the publishers of the requests that were sent or queued before a time to publish again.
func (t *transit) failRequests(before time.Time, refusal *status.Error) {
	t.mu.Lock()
	defer t.unlock()
	for _, p := range t.sent {
		if p.isRequest() && !p.sentAt.After(before) {
			t.answerLocked(p, ingest.Outcome{Err: refusal}, nil)
		}
	}
	for _, l := range t.lanes {
		for _, p := range l.queue {
			if p.isRequest() && !p.arrivedAt.After(before) {
				t.rejectLocked(p, refusal)
			}
		}
		t.advanceLocked(l)
	}
}
