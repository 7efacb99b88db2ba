package externalnats

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natslink"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

const (
	// streamWait is how long a run request waits for the stream, and maxWaiting how many may wait.
	streamWait = 10 * time.Second
	maxWaiting = 4096
)

var (
	errNotForwarded = status.ErrUnavailable.Withf("the status cannot be stored at the moment: publish again with the same id")
	errBehindStream = status.ErrUnavailable.Withf("earlier messages in the external stream are not stored yet: retry")
)

// forwarder publishes the messages of one subscription on this server.
type forwarder struct {
	link    *Link
	term    Term
	out     *inproc.Writer
	header  natsproto.Header
	waiting chan struct{} // semaphore for run requests
	dropped int           // by nats.go, as far as Link has counted them
}

func newForwarder(l *Link, term Term) *forwarder {
	return &forwarder{link: l, term: term, out: inproc.NewWriter(l.deps.Local), waiting: make(chan struct{}, maxWaiting)}
}

func (f *forwarder) handle(m *nats.Msg) {
	if f.term.Valid() {
		if refusal := f.route(m); refusal != nil {
			f.reject(m, refusal)
		}
	} else { // another node may have received it too
		f.link.dropped.Add(1)
	}
	if pending, _, _ := m.Sub.Pending(); pending <= 1 { // m itself counts
		f.flush(m.Sub)
	}
}

// route passes a message on, unless it will be read from the stream.
func (f *forwarder) route(m *nats.Msg) *status.Error {
	stream := f.link.stream
	// A push consumer delivers a message under the subject that it was stored with.
	c, category, refusal := f.link.prefix.Split(m.Subject)
	if stream != nil && stream.Takes(m, category) {
		return nil
	}
	f.link.received.Add(1)
	switch {
	case refusal != nil:
		return refusal
	case stream != nil && category == status.RunRequests:
		return f.publishAfterStream(m, c)
	}
	return f.publish(m, status.Subject(c, category))
}

// publishAfterStream keeps a run request, such as an end, from overtaking the deltas in the stream.
func (f *forwarder) publishAfterStream(m *nats.Msg, c status.ConversationID) *status.Error {
	select {
	case f.waiting <- struct{}{}:
	default:
		return errBehindStream
	}
	f.flush(m.Sub) // nor may it overtake direct ones
	f.link.tasks.Go(func() {
		defer func() { <-f.waiting }()
		ctx, cancel := context.WithTimeout(f.link.tasks.Context(), streamWait)
		defer cancel()
		if f.link.stream.AwaitEarlier(ctx, f.link.remote.Load(), c, m.Data) != nil || !f.term.Valid() {
			f.reject(m, errBehindStream)
			return
		}
		err := f.link.deps.Local.PublishRequest(status.Subject(c, status.RunRequests), f.localReply(m), m.Data)
		if err != nil {
			f.reject(m, f.link.refusalOf(err, m.Size()))
		}
	})
	return nil
}

// publish checks only what could harm the local connection. The intake validates the rest.
func (f *forwarder) publish(m *nats.Msg, subject string) *status.Error {
	if inproc.HasMalformedHeader(m) {
		return ingest.ErrMalformedHeader
	}
	for name := range m.Header {
		if addressesServer(name) || name == natslink.HeaderDirect {
			delete(m.Header, name)
		}
	}
	f.header = natsproto.AppendFields(f.header[:0], m.Header)
	if err := f.out.Publish(subject, f.localReply(m), f.header, m.Data); err != nil {
		return f.link.refusalOf(err, m.Size())
	}
	return nil
}

// localReply returns the subject on this server whose first message is returned to the sender of m.
func (f *forwarder) localReply(m *nats.Msg) string {
	if !canReply(m.Reply) {
		return ""
	}
	subject := m.Reply
	arrived := time.Now()
	return f.link.replies.expect(func(reply []byte) {
		f.link.denials.noteReply(arrived)
		f.link.respond(subject, reply)
	})
}

// refusalOf describes a failure to publish on this server.
func (l *Link) refusalOf(err error, messageBytes int) *status.Error {
	switch {
	case errors.Is(err, nats.ErrMaxPayload):
		return status.ErrTooLarge.Withf("the message has %d bytes, which exceeds Statuswire's max_payload of %d", messageBytes, l.deps.Local.MaxPayload())
	case errors.Is(err, nats.ErrBadHeaderMsg):
		return status.ErrBadHeader.Withf("a header name is not valid: use letters, digits and hyphens")
	}
	return errNotForwarded
}

// addressesServer reports whether a header was meant for the other system's servers. This server
// would send a trace to a subject of the publisher's choice, or trust the client's description.
func addressesServer(name string) bool {
	const trace = "Nats-Trace-"
	isTrace := len(name) >= len(trace) && strings.EqualFold(name[:len(trace)], trace)
	return isTrace || strings.EqualFold(name, "Nats-Request-Info")
}

// canReply reports whether a reply subject is set, and is none of the other system's APIs. A
// service must not be able to aim Statuswire's permissions at those.
func canReply(subject string) bool { return subject != "" && subject[0] != '$' }

func (f *forwarder) reject(m *nats.Msg, refusal *status.Error) {
	if canReply(m.Reply) {
		f.link.respond(m.Reply, refusal.Response())
		return
	}
	f.link.dropped.Add(1)
	f.link.deps.Logger.Warn("rejected a status from the external NATS that has no reply subject", "reason", refusal.Description, "err_code", refusal.ErrCode)
}

func (f *forwarder) flush(sub *nats.Subscription) {
	if err := f.out.Flush(); err != nil { // the publishers get no acknowledgement and retry
		f.link.state.failed(err)
	}
	if n, _ := sub.Dropped(); n > f.dropped {
		f.link.dropped.Add(uint64(n - f.dropped))
		f.dropped = n
	}
}

var replyHeader = nats.Header{natslink.HeaderReply: {"1"}}

// respond sends a reply to a service of the other system. If that fails, the service retries.
func (l *Link) respond(subject string, reply []byte) {
	nc := l.remote.Load()
	if err := nc.PublishMsg(&nats.Msg{Subject: subject, Header: replyHeader, Data: reply}); errors.Is(err, nats.ErrMaxPayload) {
		refusal := status.ErrTooLarge.Withf("the reply has %d bytes, which exceeds your NATS server's max_payload of %d: raise that to 1MB", len(reply), nc.MaxPayload())
		_ = nc.PublishMsg(&nats.Msg{Subject: subject, Header: replyHeader, Data: refusal.Response()})
	}
}
