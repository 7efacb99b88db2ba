package runs

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/statuswire/statuswire/status"
)

// Headers of a status on its way to the owner.
const (
	headerSubject = "Status-Route-Subject"
	headerReply   = "Status-Route-Reply"
)

// flight is a status of a run that awaits its acknowledgement.
type flight struct {
	run        *run
	token      uint64
	part, text string
	progress   []byte
	id         uint64 // hash of the message id; 0 for none
	size       int
	sent       time.Time
	reply      string        // the publisher's subject
	response   []byte        // nil until known
	settled    chan struct{} // closed when it leaves the queue; nil if nobody waits
}

func newFlight(cat status.Category, fields status.RunFields, id string, data []byte) (f *flight, bad *status.Error) {
	f = &flight{size: len(data)}
	if id != "" {
		h := fnv.New64a()
		h.Write([]byte(id))
		f.id = h.Sum64()
	}
	f.part, f.text, bad = fields.Delta()
	if cat == "progress" && f.part == "" && len(data) <= 1<<10 {
		f.progress = data
	}
	if fields.Impersonates(cat) != nil {
		bad = status.ErrRunReserved.Withf("metadata.state and metadata.run_event are reserved in a run's workflow statuses: use other names")
	}
	return f, bad
}

// routes remembers the conversations that recently sent a status to another node's owner. Their
// plain statuses take the same path, or they would overtake it.
type routes struct {
	used  atomic.Bool
	mu    sync.Mutex // guards what follows
	until map[status.ConversationID]time.Time
	swept time.Time
}

func (r *routes) follow(c status.ConversationID, start bool) bool {
	if !start && !r.used.Load() {
		return false
	}
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	if now.Sub(r.swept) > ackTimeout {
		live := map[status.ConversationID]time.Time{}
		for c, until := range r.until {
			if until.After(now) {
				live[c] = until
			}
		}
		r.until, r.swept = live, now
	}
	if start {
		r.until[c] = now.Add(ackTimeout)
	}
	r.used.Store(len(r.until) > 0)
	return r.until[c].After(now)
}

// Submit takes a validated status for ingest.<c>.<cat>. If it returns false and no error, the
// caller stores the status itself. Otherwise the publisher gets its reply from here.
func (s *Service) Submit(c status.ConversationID, cat status.Category, m *nats.Msg) (bool, *status.Error) {
	fields := status.RunFieldsOf(m.Data)
	if fields.Run == "" && !s.routes.follow(c, false) {
		return false, nil
	}
	if o := s.owner.Load(); o != nil && o.active() {
		return o.submit(c, cat, fields, m)
	}
	if !s.deps.Clustered || !s.deps.HasOwner() {
		return false, s.withoutOwner(c, fields.Run)
	}
	s.routes.follow(c, fields.Run != "")
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	m.Header[headerSubject] = []string{status.Subject(c, cat)}
	if m.Reply != "" {
		m.Header[headerReply] = []string{m.Reply}
	}
	if s.deps.Ingest.PublishMsg(&nats.Msg{Subject: StatusSubject, Header: m.Header, Data: m.Data}) != nil {
		return false, errUnavailable
	}
	return true, nil
}

// withoutOwner lets a status pass unless it may name a started run.
func (s *Service) withoutOwner(c status.ConversationID, run string) *status.Error {
	if run == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.ctx, 2*tickEvery)
	defer cancel()
	m, err := fetch(ctx, s.deps.State, streamRuns, query{Last: runSubject(c, run, kindState)})
	if err == nil && m.Seq == 0 || hasCode(err, jetstream.JSErrCodeStreamNotFound) {
		return nil
	}
	return errUnavailable
}

// routed takes a status from another node.
func (o *owner) routed(m *nats.Msg) {
	c, cat, err := status.ParseSubject(m.Header.Get(headerSubject))
	if err != nil {
		return
	}
	out := &nats.Msg{Subject: status.IngestSubject(c, cat), Reply: m.Header.Get(headerReply), Header: m.Header, Data: m.Data}
	delete(m.Header, headerSubject)
	delete(m.Header, headerReply)
	var taken bool
	var bad *status.Error
	if fields := status.RunFieldsOf(m.Data); o.owner.Load() == o && o.active() {
		taken, bad = o.submit(c, cat, fields, out)
	} else {
		bad = o.withoutOwner(c, fields.Run)
	}
	switch {
	case bad != nil:
		o.finish(&flight{reply: out.Reply}, bad.Response())
	case !taken:
		if out.Reply != "" {
			out.Reply = o.inbox + relayToken + status.SafeToken(out.Reply)
		}
		_ = o.deps.Ingest.PublishMsg(out) // without an acknowledgement, the publisher retries
	}
}

// relayToken begins the inbox token of a plain status. The rest encodes its reply subject.
const relayToken = "r"

func (o *owner) submit(c status.ConversationID, cat status.Category, fields status.RunFields, m *nats.Msg) (bool, *status.Error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.runs[c][fields.Run]
	switch {
	case r == nil:
		return false, nil
	case r.rec.Rev == 0 || o.ctx.Err() != nil:
		return false, errUnavailable
	}
	if m.Header == nil {
		m.Header = nats.Header{}
	}
	id := m.Header.Get(status.HeaderMsgID)
	if id != "" { // no publisher's id has a colon this early
		prefix := len(c) + 1 + len(cat)
		id = id[:prefix] + r.scope + id[prefix:]
		m.Header[status.HeaderMsgID] = []string{id}
	}
	f, bad := newFlight(cat, fields, id, m.Data)
	if bad != nil {
		return false, bad
	}
	f.reply = m.Reply
	_, known := r.parts[f.part]
	switch seq := r.ids.seq(f.id); {
	case seq != 0:
		o.answer(r, f, duplicateAck(seq))
		return true, nil
	case r.rec.State.Ended() && f.id != 0:
		o.spawn(func(data []byte) { o.finish(f, data) }, func() ([]byte, *status.Error) { return o.afterEnd(r, f.id) })
		return true, nil
	case r.rec.State.Ended():
		return false, hasEnded(r.id)
	case r.closing:
		r.held = append(r.held, f)
		return true, nil
	case f.part == "":
	case !known && len(r.parts) >= o.opts.Parts:
		return false, status.ErrRunLimit.Withf("run %q has %d parts, which is the limit", r.id, len(r.parts))
	case r.textBytes+len(f.text) > o.opts.TextBytes:
		return false, status.ErrRunLimit.Withf("the text of run %q would exceed %d bytes", r.id, o.opts.TextBytes)
	case o.bytes > o.opts.StorageBytes:
		return false, errStorageFull
	}
	kind := status.RunHeaderStatus
	if f.part != "" {
		kind = status.RunHeaderDelta
	}
	m.Header[status.HeaderRun] = []string{kind}
	o.reserve(r, f)
	o.send(r, f, m)
	r.heard = f.sent
	return true, nil
}

var errStorageFull = status.ErrRunLimit.Withf("the storage for runs is full of open runs: end some")

func duplicateAck(seq uint64) []byte {
	return fmt.Appendf(nil, `{"stream":%q,"seq":%d,"duplicate":true}`, streamStatus, seq)
}

// afterEnd acknowledges the retry of a status that was stored before the end.
func (o *owner) afterEnd(r *run, id uint64) ([]byte, *status.Error) {
	var ids recentIDs
	err := o.chunks(o.ctx, r, 0, func(_ uint64, c chunk, _ int) bool {
		ids.load(c.IDs)
		return ids.seq(id) == 0
	})
	switch {
	case err != nil:
		return nil, errUnavailable
	case ids.seq(id) == 0:
		return nil, hasEnded(r.id)
	}
	return duplicateAck(ids.seq(id)), nil
}

// send publishes to STATUS. mu is held, so the queue has the order of the stream.
func (o *owner) send(r *run, f *flight, m *nats.Msg) {
	o.token++
	f.run, f.token, f.sent = r, o.token, time.Now()
	o.flights[f.token], r.queue = f, append(r.queue, f)
	m.Reply = o.inbox + strconv.FormatUint(f.token, 10)
	if err := o.deps.Ingest.PublishMsg(m); err != nil {
		o.fail(err)
	}
}

// acknowledged applies the statuses at the head of a run's queue, and replies to their publishers.
func (o *owner) acknowledged(m *nats.Msg) {
	name := m.Subject[len(o.inbox):]
	if len(m.Data) == 0 { // no responders
		m.Data = errUnavailable.Response()
	}
	if encoded, ok := strings.CutPrefix(name, relayToken); ok {
		if reply, err := status.UserIDFromToken(encoded); err == nil {
			o.finish(&flight{reply: string(reply)}, m.Data)
		}
		return
	}
	token, _ := strconv.ParseUint(name, 10, 64)
	o.mu.Lock()
	defer o.mu.Unlock()
	f := o.flights[token]
	if f == nil || !o.active() { // a deposed owner must not acknowledge
		return
	}
	delete(o.flights, token)
	f.response = m.Data
	for r := f.run; len(r.queue) > 0 && r.queue[0].response != nil; {
		f, a := r.queue[0], parseAck(r.queue[0].response)
		if a.Error != nil && a.Error.Code >= 500 {
			o.fail(a.Error)
			return
		}
		r.queue[0], r.queue = nil, r.queue[1:]
		if a.Error == nil && a.Seq > r.seq {
			r.append(f, a.Seq)
			o.lastSeq = max(o.lastSeq, a.Seq)
		} else {
			r.textBytes -= len(f.text)
			o.resize(r, -int64(len(f.text)))
		}
		f.settle()
		o.answer(r, f, f.response)
	}
}

// answer replies once the run's text is safe from retention. mu is held.
func (o *owner) answer(r *run, f *flight, response []byte) {
	if o.writeThrough && f.reply != "" && r.seq != r.savedSeq {
		f.response, r.unanswered = response, append(r.unanswered, f)
		o.attend(r)
		return
	}
	o.finish(f, response)
	if len(r.unsaved) > 1 {
		o.attend(r)
	}
}

func (f *flight) settle() {
	if f.settled != nil {
		close(f.settled)
		f.settled = nil
	}
}

func (o *owner) finish(f *flight, response []byte) {
	f.response = response
	f.settle()
	if f.reply != "" {
		_ = o.deps.Ingest.Publish(f.reply, response) // without it, the publisher retries
	}
}

// drain waits for the statuses that the run has sent so far. turn is held.
func (o *owner) drain(r *run) error {
	o.mu.Lock()
	if len(r.queue) == 0 {
		o.mu.Unlock()
		return o.ctx.Err()
	}
	settled := make(chan struct{})
	r.queue[len(r.queue)-1].settled = settled
	o.mu.Unlock()
	select {
	case <-settled:
	case <-o.ctx.Done():
	case <-time.After(ackTimeout):
		o.fail(errors.New("the stream STATUS does not acknowledge"))
	}
	return o.ctx.Err()
}
