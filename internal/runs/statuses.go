package runs

import (
	"bytes"
	"fmt"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/status"
)

// Header values, shared by all messages.
var (
	kindDelta  = []string{status.RunHeaderDelta}
	kindStatus = []string{status.RunHeaderStatus}
)

var errReserved = status.ErrRunReserved.Withf("metadata.state and metadata.run_event are reserved in a run's workflow statuses: use other names")

// pendingStatus is a run's status that awaits its acknowledgement.
type pendingStatus struct {
	run        *run
	token      uint64
	category   status.Category
	attempt    status.Attempt // 0 for the first
	part, text string
	replace    bool
	half       rune // a high surrogate after text, which waits for the part's next delta
	progress   []byte
	begins     bool   // it reports the start of an attempt
	id         uint64 // hash of the message id; 0 for none
	sum        uint32 // hash of the content, if it has an id
	appendedAt uint64 // sequence of a delta that was appended
	offset     int    // text.length before it
	size       int
	tracked    int // its share of owner.inFlightBytes
	sent       time.Time
	reply      string        // the publisher's reply subject
	response   []byte        // nil until known
	settled    chan struct{} // closed when it leaves the queue; nil if nobody waits
}

// submit is Service.Submit on the owner.
func (o *owner) submit(s *submission) (bool, *status.Error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	e := o.awaitRun(s.c, s.fields.Run)
	if e == nil || !e.state.Ended() {
		for _, id := range s.claims {
			if o.lookup(s.c, id) != nil {
				return false, errReserved
			}
		}
	}
	switch {
	case e == nil:
		return o.storeWithoutRun(s)
	case e.state == "" || o.ctx.Err() != nil:
		return false, errUnavailable
	case e.run == nil:
		return false, runEndedError(e.id)
	}
	r, m := e.run, s.m
	if statusErr := r.rec.checkStatusAttempt(s.fields); statusErr != nil {
		return false, statusErr
	}
	id := m.Header.Get(status.HeaderMsgID)
	if id != "" && m.Header[status.HeaderRun] == nil {
		id = r.scopedID(s.cat, id)
	}
	f, statusErr := r.newPendingStatus(s.cat, s.fields, id, m.Data)
	f.reply, f.sent = m.Reply, time.Now()
	o.recordHeartbeat(r, f.sent)
	switch seq, reused := r.ids.retryOf(f); {
	case seq != 0:
		o.replyAfterJournal(r, f, duplicateAck(seq))
		return true, nil
	case e.state.Ended(), r.interruption != "":
		return false, runEndedError(e.id)
	case statusErr != nil:
		return false, statusErr
	case reused != nil:
		return false, reused
	case r.closing:
		o.track(f)
		r.deferred = append(r.deferred, f)
		return true, nil
	case f.part != "" && f.text == "" && !f.replace:
		o.replyAfterJournal(r, f, fmt.Appendf(nil, `{"stream":%q,"seq":%d}`, streamStatus, max(r.seq, 1)))
		return true, nil
	}
	m = r.canonical(f, s.fields, m)
	if statusErr = o.checkPart(r, f, s.key); statusErr != nil {
		return false, statusErr
	}
	if statusErr = o.checkLimits(r, f); statusErr != nil {
		if f.reply == "" { // the worker gets no error, and would continue after the gap
			r.interrupt(reasonRejected + statusErr.Description)
			o.scheduleMaintenance(r)
		}
		return false, statusErr
	}
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	if m.Header[status.HeaderRun] = kindStatus; f.part != "" {
		m.Header[status.HeaderRun] = kindDelta
	}
	if id != "" {
		m.Header[status.HeaderMsgID] = []string{id}
	}
	r.ids.add(f.id, usedID{sum: f.sum})
	o.reserve(r, f)
	o.send(r, f, m)
	return true, nil
}

func (o *owner) checkLimits(r *run, f *pendingStatus) *status.Error {
	switch _, known := r.parts[f.part]; {
	case f.part == "":
		return nil
	case !known && len(r.parts) >= o.opts.Parts:
		return status.ErrRunLimit.Withf("run %q has %d parts, which is the limit (runs.parts)", r.id, len(r.parts))
	case r.textBytes-r.planned[f.part].size+r.planned[f.part].after(f).size > o.opts.TextBytes:
		return status.ErrRunLimit.Withf("the text of run %q would exceed %d bytes (runs.text)", r.id, o.opts.TextBytes)
	}
	return o.admit(r.c, len(f.text))
}

// scopedID returns the message id under which a status of the run is stored.
func (r *run) scopedID(cat status.Category, id string) string {
	prefix := min(len(r.c)+1+len(cat), len(id)) // publisher IDs never have a colon at this position
	return id[:prefix] + r.statusScope() + id[prefix:]
}

// statusScope makes the message ids of statuses unique to the attempt. A retried job sends the
// same ids again.
func (r *run) statusScope() string {
	if attempt := r.rec.laterAttempt(); attempt != 0 {
		return r.scope + "#" + strconv.Itoa(int(attempt))
	}
	return r.scope
}

func duplicateAck(seq uint64) []byte {
	return fmt.Appendf(nil, `{"stream":%q,"seq":%d,"duplicate":true}`, streamStatus, seq)
}

// send publishes to STATUS. The caller must hold mu, so that the queue has the same order as
// the stream.
func (o *owner) send(r *run, f *pendingStatus, m *nats.Msg) {
	o.track(f)
	o.token++
	f.run, f.token = r, o.token
	if len(r.queue) == 0 && !r.deleted {
		o.busy[r] = struct{}{}
	}
	o.pending[f.token], r.queue = f, append(r.queue, f)
	var digits [20]byte
	m.Reply = o.inbox + string(strconv.AppendUint(digits[:0], f.token, 10))
	if err := o.deps.Ingest.PublishMsg(m); err != nil {
		o.fail(err)
	}
}

// handleAck applies the statuses at the head of a run's queue, and replies to their publishers.
// It runs in the read loop of Deps.Ingest, so no goroutine may wait for a reply while holding
// mu.
func (o *owner) handleAck(m *inproc.Msg) {
	response := bytes.Clone(m.Data)
	if len(response) == 0 { // no responders
		response = errUnavailable.Response()
	}
	token, _ := strconv.ParseUint(string(m.Subject[len(o.inbox):]), 10, 64)
	active := o.active()
	o.mu.Lock()
	defer o.mu.Unlock()
	f := o.pending[token]
	if f == nil || !active || o.ctx.Err() != nil { // a deposed owner must not acknowledge
		return
	}
	delete(o.pending, token)
	f.response = response
	for r := f.run; len(r.queue) > 0 && r.queue[0].response != nil; {
		f, a := r.queue[0], parseAck(r.queue[0].response)
		if a.Error != nil && a.Error.Code >= 500 {
			o.fail(a.Error)
			return
		}
		if r.queue[0] = nil; len(r.queue) == 1 {
			r.queue = r.queue[:0] // keeps its capacity for the next status
		} else {
			r.queue = r.queue[1:]
		}
		if o.deps.OnSequence != nil {
			o.deps.OnSequence(a.Seq)
		}
		// If the run does not know a duplicate, a deposed owner stored it late, so it is
		// appended now.
		if a.Error == nil && (a.Seq > r.seq || a.Seq > r.ids.forgotten && r.ids.get(f.id).seq == 0) {
			r.append(f, a.Seq)
			if a.Seq > o.lastSeq {
				o.lastSeq, o.stored, o.storedAt = a.Seq, f.token, o.tickedAt
			}
		} else {
			o.release(r, f)
			o.reportUnstored(r, f, a.Error)
		}
		if len(r.unsaved) > 1 { // a chunk is complete
			o.scheduleMaintenance(r)
		}
		f.settle()
		o.replyAfterJournal(r, f, f.response)
	}
}

func (p *pendingStatus) settle() {
	if p.settled != nil {
		close(p.settled)
		p.settled = nil
	}
}

// finish replies to a status. The caller must hold mu, unless the status was never tracked.
func (o *owner) finish(f *pendingStatus, response []byte) {
	if f.tracked != 0 {
		o.inFlightBytes, f.tracked = o.inFlightBytes-f.tracked, 0
	}
	f.response = response
	f.settle()
	if f.reply != "" {
		_ = o.deps.Ingest.Publish(f.reply, response) // without it, the publisher retries
	}
}

// reject is finish with an error. An HTTP request reports its own rejection.
func (o *owner) reject(c status.ConversationID, f *pendingStatus, reason *status.Error) {
	if o.deps.OnRejected != nil && burstOf(f.reply) == "" {
		o.deps.OnRejected(ingest.Rejection{Conversation: c, Category: f.category, Reply: f.reply, Err: reason})
	}
	o.finish(f, reason.Response())
}

// drain waits for the statuses that the run has sent so far. The caller must hold r.writeMu.
func (o *owner) drain(r *run) error {
	o.mu.Lock()
	if len(r.queue) == 0 {
		o.mu.Unlock()
		return o.ctx.Err()
	}
	settled := make(chan struct{})
	r.queue[len(r.queue)-1].settled = settled
	o.mu.Unlock()
	var timeout <-chan time.Time
	if o.lastTick.Load() == 0 { // after recovery, tick watches the queue
		timeout = time.After(requestTimeout)
	}
	select {
	case <-settled:
	case <-o.ctx.Done():
	case <-timeout:
		o.fail(errNoAck)
	}
	return o.ctx.Err()
}
