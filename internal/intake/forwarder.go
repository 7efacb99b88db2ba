package intake

import (
	"bytes"
	"time"
	"unsafe"

	"github.com/statuswire/statuswire/internal/observability/span"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// forwarder is the fast path: it validates and forwards ordinary statuses without allocating,
// and blocks only on the connection. Invalid statuses, sampled statuses, statuses of runs and
// statuses that need a directory lookup take the slow path through submit, which uses the same
// validator. A forwarder is not safe for concurrent use.
type forwarder struct {
	service *Service
	out     *inproc.Writer

	normalizer status.Normalizer
	fields     []status.HeaderField
	header     natsproto.Header
}

func newForwarder(s *Service) *forwarder {
	return &forwarder{service: s, out: inproc.NewWriter(s.nc)}
}

// tryForward reports whether it handled r, by rejecting it or by buffering it for the next
// flush. If not, the caller must flush and then pass r to submit.
func (f *forwarder) tryForward(r *rawSubmission) bool {
	s := f.service
	if r.needsSlowPath || !r.isStatus() || !s.deps.Directory.KnowsCategory(r.conversation, r.category) {
		return false
	}
	if s.hasRuns && looksLikeDelta(r.data) {
		return false
	}
	data, valid := f.normalize(r)
	if !valid || f.belongsToRun(r, data) {
		r.needsSlowPath = true
		return false
	}
	r.span = f.startSpan()
	if r.span != nil {
		r.needsSlowPath = true
		return false
	}
	refusal := s.markers.send(r.ingest, unsafeString(r.reply), len(f.header)+len(data), false, func(reply string) *status.Error {
		return s.send(r.ingest, reply, func(reply string) error { return f.out.Publish(r.ingest, reply, f.header, data) })
	})
	if refusal != nil {
		s.reject(r, refusal)
	}
	return true
}

// belongsToRun reports whether Deps.Runs wants a normalized status, or it is invalid without runs.
func (f *forwarder) belongsToRun(r *rawSubmission, data []byte) bool {
	if !f.service.hasRuns {
		return isEmptyDelta(data)
	}
	return f.service.deps.Runs.Wants(r.conversation, r.category, data)
}

// normalize returns the payload to store. It leaves the publisher's headers in f.fields and the
// headers to store in f.header.
func (f *forwarder) normalize(r *rawSubmission) (data []byte, valid bool) {
	published, ok := natsproto.ParseHeader(r.header)
	if !ok {
		return nil, false
	}
	if r.canReply() && !isAllowedReplySubject(unsafeString(r.reply)) {
		return nil, false
	}
	f.fields = f.fields[:0]
	f.header = f.header[:0]
	for name, value := range published.All() {
		if len(f.fields) > status.MaxHeaders {
			return nil, false
		}
		f.fields = append(f.fields, status.HeaderField{Name: name, Value: value})
	}
	data, err := f.normalizer.Payload(r.data, r.category, time.Now())
	if err != nil {
		return nil, false
	}
	stored, err := f.normalizer.Header(f.fields, r.conversation, f.service.idScope(r.conversation, r.category))
	for _, field := range stored {
		f.header = natsproto.AppendField(f.header, field.Name, bytes.Trim(field.Value, " \t")) // as nats.go does
	}
	return data, err == nil
}

// startSpan starts the validation span of the status that was normalized last. It returns nil if the
// status is not sampled.
func (f *forwarder) startSpan() span.Span {
	if f.service.opts.Tracer == nil {
		return nil
	}
	var parent span.Parent
	for _, field := range f.fields {
		switch {
		case bytes.EqualFold(field.Name, []byte("traceparent")):
			if parent.Traceparent == "" {
				parent.Traceparent = unsafeString(field.Value)
			}
		case !bytes.EqualFold(field.Name, []byte("tracestate")):
		case parent.Tracestate == "":
			parent.Tracestate = unsafeString(field.Value)
		default:
			parent.Tracestate += "," + string(field.Value)
		}
	}
	return f.service.opts.Tracer.Validate(parent)
}

func (f *forwarder) flush() {
	if err := f.out.Flush(); err != nil { // the publishers get no acknowledgement and retry
		f.service.opts.Logger.Warn("failed to forward statuses to the stream", "error", err)
	}
}

// unsafeString converts b to a string without copying. The result must not be retained.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
