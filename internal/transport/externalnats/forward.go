package externalnats

import (
	"errors"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/status"
)

// subjects matches statuses and run requests.
const subjects = "status.*.*"

// maxSubjectBytes is above every valid subject, and keeps a line within any max_control_line.
const maxSubjectBytes = 1024

var errNotForwarded = status.ErrUnavailable.Withf("the status cannot be stored at the moment: publish again with the same id")

// forwarder publishes the messages of one subscription on this server.
type forwarder struct {
	link    *Link
	term    Term
	out     *inproc.Writer
	header  natsproto.Header
	dropped int // by nats.go, as far as Link has counted them
}

func newForwarder(l *Link, term Term) *forwarder {
	return &forwarder{link: l, term: term, out: inproc.NewWriter(l.deps.Local)}
}

func (f *forwarder) handle(m *nats.Msg) {
	if f.term.Valid() {
		f.link.received.Add(1)
		if refusal := f.publish(m); refusal != nil {
			f.reject(m, refusal)
		}
	} else { // another node may have received it too
		f.link.dropped.Add(1)
	}
	if pending, _, _ := m.Sub.Pending(); pending <= 1 { // m itself counts
		f.flush(m.Sub)
	}
}

// publish checks only what could harm the local connection. The intake validates the rest.
func (f *forwarder) publish(m *nats.Msg) *status.Error {
	// A push consumer delivers a message under the subject that it was stored with.
	if len(m.Subject) > maxSubjectBytes || !strings.HasPrefix(m.Subject, "status.") || strings.Count(m.Subject, ".") != 2 {
		return status.ErrBadSubject.Withf("subject %s is not status.<conversation>.<category>", status.Quote(m.Subject))
	}
	if inproc.HasMalformedHeader(m) {
		return ingest.ErrMalformedHeader
	}
	for name := range m.Header {
		if addressesServer(name) {
			delete(m.Header, name)
		}
	}
	f.header = natsproto.AppendFields(f.header[:0], m.Header)
	var reply string
	if canReply(m.Reply) {
		reply = f.link.replies.expect(m.Reply)
	}
	switch err := f.out.Publish(m.Subject, reply, f.header, m.Data); {
	case errors.Is(err, nats.ErrMaxPayload):
		return status.ErrTooLarge.Withf("the message has %d bytes, which exceeds Statuswire's max_payload of %d", m.Size(), f.link.deps.Local.MaxPayload())
	case errors.Is(err, nats.ErrBadHeaderMsg):
		return status.ErrBadHeader.Withf("a header name is not valid: use letters, digits and hyphens")
	case err != nil:
		return errNotForwarded
	}
	return nil
}

// addressesServer reports whether a header was meant for the other system's servers. This server
// would send a trace to a subject of the publisher's choice, or trust the client's description.
func addressesServer(name string) bool {
	const trace = "Nats-Trace-"
	return len(name) >= len(trace) && strings.EqualFold(name[:len(trace)], trace) || strings.EqualFold(name, "Nats-Request-Info")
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

// respond sends a reply to a service of the other system. If that fails, the service retries.
func (l *Link) respond(subject string, reply []byte) {
	nc := l.remote.Load()
	if err := nc.Publish(subject, reply); errors.Is(err, nats.ErrMaxPayload) {
		refusal := status.ErrTooLarge.Withf("the reply has %d bytes, which exceeds your NATS server's max_payload of %d: raise that to 1MB", len(reply), nc.MaxPayload())
		_ = nc.Publish(subject, refusal.Response())
	}
}
