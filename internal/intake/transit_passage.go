package intake

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

const (
	// passageOverhead is about the memory that a passage takes beyond its bytes.
	passageOverhead = 384
	// At most maxSpare passages, lanes and tokens are kept for reuse. A spare passage has at most maxSpareBytes.
	maxSpare      = 1024
	maxSpareBytes = 2 << 10
)

// passage is a status in transit. Outside a lane, it has no more than the publisher's reply subject.
type passage struct {
	heldStatus                  // with the published header and the normalized payload; arrivedAt is when transit got it
	header     natsproto.Header // as the stream stores it
	began      time.Time        // see ingest.Status
	number     uint64           // ascending
	observers  observers
	lane       *lane // nil once it has left

	isKept    bool // it is plain, and is repeated until it is stored
	isForRuns bool // it is offered to the runs first
	namesRun  bool

	token               uint64 // in its reply subject; 0 before the first try
	tries               int
	firstSentAt, sentAt time.Time
	sentAfter           uint64 // the lane's last sequence at firstSentAt
	sequence            uint64 // once it is stored
	isOut               bool   // its last try has no reply yet
	mayBeStored         bool   // an earlier try, at firstSentAt or later, has had no reply
	isDiscarded         bool   // its conversation was deleted
	isSettled           bool   // nothing is left to do
}

func (p *passage) isRequest() bool { return p.replyEnd > 0 }

func (p *passage) size() int64 { return int64(len(p.bytes) + len(p.header) + passageOverhead) }

// needsTry reports whether it has to be sent when its lane's write has ended.
func (p *passage) needsTry() bool { return !p.isSettled && !p.isOut }

// lendTo makes valid the status that p has kept.
func (p *passage) lendTo(valid *ingest.Status) {
	published := p.published()
	valid.SetValidated(p.Conversation, p.Category, published.Data)
	valid.Reply = published.Reply
	valid.Header = append(valid.Header, p.header...)
	valid.Began = p.began
}

func (t *transit) newPassageLocked(published *ingest.Published, o observers) *passage {
	var p *passage
	if last := len(t.spare) - 1; last >= 0 {
		p = t.spare[last]
		t.spare = t.spare[:last]
	} else {
		p = new(passage)
	}
	p.heldStatus, p.bytes = hold(published, p.bytes)
	p.arrivedAt = time.Now()
	t.lastNumber++
	p.number = t.lastNumber
	p.observers = o
	t.bytes.Add(p.size())
	pause.Wake(t.hasWork)
	return p
}

// settleLocked ends a passage. Unless it is in a lane, it must not be used afterwards.
func (t *transit) settleLocked(p *passage, outcome ingest.Outcome) {
	p.endTry()
	p.isSettled = true
	delete(t.sent, p.token)
	p.observers.end(t.service, outcome)
	if p.delay != nil {
		t.afterwards = append(t.afterwards, p.delay.end)
	}
	t.bytes.Add(-p.size())
	if p.lane == nil {
		t.recycleLocked(p)
	}
}

// endTry stops waiting for the reply to the last try.
func (p *passage) endTry() {
	if p.isOut && p.isKept {
		p.lane.unanswered--
	}
	p.isOut = false
}

// rejectLocked settles a passage of a lane that will not be stored, and tells its publisher or the log.
func (t *transit) rejectLocked(p *passage, refusal *status.Error) {
	t.refuseLocked(p, refusal, t.service.reject)
}

// refuseLocked is rejectLocked with another way to report the rejection.
func (t *transit) refuseLocked(p *passage, refusal *status.Error, report func(*ingest.Published, *status.Error)) {
	if p.isSettled {
		return
	}
	held := p.clone()
	t.service.counts.forwarded.Add(^uint64(0)) // subtracts 1
	t.afterwards = append(t.afterwards, func() { report(held.published(), refusal) })
	t.settleLocked(p, ingest.Outcome{Err: refusal})
}

func (t *transit) recycleLocked(p *passage) {
	if len(t.spare) < maxSpare && cap(p.bytes)+cap(p.header) <= maxSpareBytes {
		*p = passage{heldStatus: heldStatus{bytes: p.bytes[:0]}, header: p.header[:0]}
		t.spare = append(t.spare, p)
	}
}
