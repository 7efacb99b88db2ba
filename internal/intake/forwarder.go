package intake

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// forwarder sends valid statuses to the stream, directly or through their runs. It buffers them
// until flush, and keeps their order. It is not safe for concurrent use.
type forwarder struct {
	service *Service
	// At most one of these holds unsent statuses.
	out  *inproc.Writer
	runs ingest.RunBatch // nil if the caller has ruled out that the runs want a status

	lanes []*lane    // to which it has added since the last flush
	links []*passage // of the chain that it is collecting

	valid          ingest.Status // the NATS status in progress
	subject, reply []byte        // buffers
}

// offer is a valid status on its way through a forwarder.
type offer struct {
	valid     *ingest.Status
	published ingest.Published   // zero unless it is a NATS message
	check     ingest.SenderCheck // nil unless that has waited
	isForRuns bool
	observers observers
}

func newForwarder(s *Service, runs ingest.RunBatch) *forwarder {
	return &forwarder{service: s, out: inproc.NewWriter(s.nc), runs: runs}
}

// forward validates and stores a NATS status, or rejects it. check is nil unless it has waited.
func (f *forwarder) forward(p *ingest.Published, check ingest.SenderCheck, lookup lookupFunc) {
	s := f.service
	refusal := s.checkSubjects(p)
	if refusal == nil {
		refusal = s.validate(&f.valid, p, lookup)
	}
	if refusal == nil {
		refusal = f.store(&offer{valid: &f.valid, published: *p, check: check})
	}
	if refusal != nil {
		s.reject(p, refusal)
	}
}

// store sends a status from any transport on its way.
func (f *forwarder) store(o *offer) *status.Error {
	s := f.service
	if len(o.valid.Reply) > 0 && s.transit.isFull() {
		return errOverloaded
	}
	o.isForRuns = f.runs != nil && s.deps.Runs.Wants(o.valid)
	o.observers = s.observe(o.valid)
	s.counts.forwarded.Add(1) // before the acknowledgement can arrive
	refusal := f.route(o)
	if refusal != nil {
		s.counts.forwarded.Add(^uint64(0)) // subtracts 1
		o.observers.end(s, ingest.Outcome{Err: refusal})
	}
	return refusal
}

// route passes a status to transit or to the runs. Whoever takes it takes its observers.
func (f *forwarder) route(o *offer) *status.Error {
	s := f.service
	isPlain := len(o.valid.Reply) == 0
	// The owner of the runs may be another node, or be deposed, so in a cluster it has to confirm a plain status too.
	needsQueue := isPlain && (o.isForRuns && s.opts.Clustered || s.opts.Storable() != nil)
	if needsQueue || o.published.Target != nil && s.transit.mustQueue(f, o.valid.Conversation, o.isForRuns) {
		return f.enqueue(o)
	}
	if o.isForRuns {
		if verdict := f.submit(o); verdict != ingest.Ordinary {
			return verdict.Refusal()
		}
	}
	if !isPlain {
		return f.sendRequest(o)
	}
	f.publishPassage(s.transit.keepSent(f, o))
	return nil
}

func (f *forwarder) enqueue(o *offer) *status.Error {
	if len(o.valid.Reply) > 0 {
		if err := f.service.opts.Storable(); err != nil {
			return unavailable(err.Error())
		}
	}
	f.service.transit.enqueue(f, o)
	return nil
}

// submit offers a status to the runs, which reply to its publisher.
func (f *forwarder) submit(o *offer) ingest.Verdict {
	s := f.service
	reply := o.valid.Reply
	detoured := s.detour(f, o)
	f.flushDirect()
	verdict := f.runs.Submit(o.valid)
	if verdict == ingest.Taken {
		s.recent.record(textenc.BorrowString(o.valid.Reply), time.Now())
		o.observers.end(s, ingest.Outcome{})
		return verdict
	}
	o.valid.Reply = reply
	s.undoDetour(o, detoured)
	return verdict
}

// sendRequest buffers a status whose publisher waits for the reply.
func (f *forwarder) sendRequest(o *offer) (refusal *status.Error) {
	s := f.service
	valid := o.valid
	token := s.transit.expect(o)
	o.observers = observers{}
	f.reply = s.transit.inbox.AppendTransit(f.reply[:0], token)
	// Check after expect, so that StreamFailed notifies every publisher that passes this check.
	if err := s.opts.Storable(); err != nil {
		refusal = unavailable(err.Error())
	} else if err := f.publish(valid.Conversation, valid.Category, textenc.BorrowString(f.reply), valid.Header, valid.Data); err != nil {
		s.opts.Logger.Warn("failed to forward status to the stream", "subject", string(f.subject), "error", err)
		refusal = unavailable("the status cannot be stored at the moment")
	}
	if refusal != nil {
		s.transit.withdraw(token, refusal)
	}
	return refusal
}

// publish buffers a message for the stream.
func (f *forwarder) publish(c status.ConversationID, cat status.Category, reply string, header natsproto.Header, data []byte) error {
	f.flushRuns()
	f.subject = ingest.AppendSubject(f.subject[:0], c, cat)
	err := f.out.Publish(textenc.BorrowString(f.subject), reply, header, data)
	if err != nil { // the buffer may be lost too
		f.service.transit.doubtAll()
	}
	return err
}

func (f *forwarder) flush() {
	f.flushRuns()
	f.flushDirect()
	if len(f.lanes) > 0 {
		f.service.transit.release(f.lanes)
		f.lanes = f.lanes[:0]
	}
}

func (f *forwarder) flushRuns() {
	if f.runs != nil {
		f.runs.Flush()
	}
}

func (f *forwarder) flushDirect() {
	if err := f.out.Flush(); err != nil { // plain statuses are repeated, and the publishers of the others retry
		f.service.opts.Logger.Warn("failed to forward statuses to the stream", "error", err)
		f.service.transit.doubtAll()
	}
}
