package intake

import (
	"time"

	"github.com/statuswire/statuswire/internal/platform/textenc"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/status"
)

// forwarder sends valid statuses to the stream, directly or through their runs. It buffers them
// until flush, and keeps their order. It is not safe for concurrent use.
type forwarder struct {
	service *Service
	// At most one of these holds unsent statuses.
	out  *inproc.Writer
	runs ingest.RunBatch // nil if the caller has ruled out that the runs want a status

	valid          ingest.Status // the NATS status in progress
	subject, reply []byte        // buffers
}

func newForwarder(s *Service, runs ingest.RunBatch) *forwarder {
	return &forwarder{service: s, out: inproc.NewWriter(s.nc), runs: runs}
}

// forward validates and stores a NATS status, or rejects it.
func (f *forwarder) forward(p *ingest.Published, lookup lookupFunc) {
	s := f.service
	refusal := s.checkSubjects(p)
	if refusal == nil {
		refusal = s.validate(&f.valid, p, lookup)
	}
	if refusal == nil {
		refusal = f.store(&f.valid)
	}
	if refusal != nil {
		s.reject(p, refusal)
	}
}

// store sends a status from any transport on its way. It may redirect the status's reply subject.
func (f *forwarder) store(valid *ingest.Status) *status.Error {
	s := f.service
	isForRuns := f.runs != nil && s.deps.Runs.Wants(valid)
	// A run fails if it rejects a delta that has no reply subject, so such a delta must not get one.
	mayRedirect := !isForRuns || len(valid.Reply) > 0
	isPlain := len(valid.Reply) == 0
	marker := s.markers.count(f, valid, mayRedirect)
	sp := s.beginStoreSpan(valid, mayRedirect)
	verdict := ingest.Ordinary
	if isForRuns {
		verdict = f.submit(valid)
	}
	refusal := verdict.Refusal()
	if verdict == ingest.Ordinary {
		refusal = f.send(valid)
	}
	if sp != nil {
		s.noteSent(sp, refusal)
	}
	if refusal != nil && marker != 0 {
		s.markers.confirm(marker)
	}
	if refusal == nil && isPlain {
		s.unconfirmed.add(time.Now())
	}
	return refusal
}

// submit offers a status to the runs.
func (f *forwarder) submit(valid *ingest.Status) ingest.Verdict {
	f.flushDirect()
	verdict := f.runs.Submit(valid)
	if verdict != ingest.Taken {
		return verdict
	}
	if len(valid.Reply) > 0 {
		f.service.recent.record(sendRecord{reply: textenc.BorrowString(valid.Reply), sentAt: time.Now()})
	}
	f.service.counts.forwarded.Add(1)
	return verdict
}

// send buffers a status for the stream, which replies to the publisher. If that is in another
// account, the reply is relayed.
func (f *forwarder) send(valid *ingest.Status) *status.Error {
	s := f.service
	reply := textenc.BorrowString(valid.Reply)
	relayed := replysubject.IsImported(reply)
	if reply != "" {
		s.recent.record(sendRecord{reply, relayed, time.Now()})
	}
	// Check after recording the send, so that StreamFailed notifies every publisher that passes
	// this check.
	if err := s.opts.Storable(); err != nil {
		return unavailable(err.Error())
	}
	if relayed {
		s.ackProxy.acquire()
		reply = s.ackProxy.inbox.Imported(reply)
	}
	s.counts.forwarded.Add(1) // count before the acknowledgement can arrive
	err := f.publish(valid, reply, valid.Header, valid.Data)
	if err == nil {
		return nil
	}
	s.counts.forwarded.Add(^uint64(0)) // subtracts 1
	if relayed {
		s.ackProxy.release()
	}
	s.opts.Logger.Warn("failed to forward status to the stream", "subject", string(f.subject), "error", err)
	return status.ErrUnavailable.Withf("the status cannot be stored at the moment: publish again with the same id")
}

// publish buffers a message for the subject of a status.
func (f *forwarder) publish(of *ingest.Status, reply string, header natsproto.Header, data []byte) error {
	f.flushRuns()
	f.subject = ingest.AppendSubject(f.subject[:0], of.Conversation, of.Category)
	return f.out.Publish(textenc.BorrowString(f.subject), reply, header, data)
}

func (f *forwarder) flush() {
	f.flushRuns()
	f.flushDirect()
}

func (f *forwarder) flushRuns() {
	if f.runs != nil {
		f.runs.Flush()
	}
}

func (f *forwarder) flushDirect() {
	if err := f.out.Flush(); err != nil { // the publishers get no acknowledgement and retry
		f.service.opts.Logger.Warn("failed to forward statuses to the stream", "error", err)
	}
}
