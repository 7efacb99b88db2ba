package broadcaster

import (
	"bytes"
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// senderGuard is an optional interface that Runs may implement, to reject less after a revocation.
type senderGuard interface {
	// HoldFrom replaces Options.Hold, and its result may be called repeatedly. limited means that
	// the subject is that of a key limited to some conversations. Only then is header set.
	HoldFrom(c status.ConversationID, cat status.Category, limited bool, header []byte) func() *status.Error
	// AwaitRevocation reports whether a run request was rejected because some key was revoked. If
	// so, it waits until the results of HoldFrom know what that key may have sent.
	AwaitRevocation(context.Context, *status.Error) bool
}

// senderCheck is a result of Options.Hold. A message keeps its first one through all queues,
// because it describes the time of arrival. It is nil until the message has to wait.
type senderCheck func() *status.Error

func (c senderCheck) refusal() *status.Error {
	if c == nil {
		return nil
	}
	return c()
}

// hold returns the check for a submission that begins to wait. It keeps r.header.
func (b *Broadcaster) hold(r rawSubmission) senderCheck {
	switch {
	case b.senders != nil && r.limited:
		return b.senders.HoldFrom(r.conversation, r.category, true, r.header)
	case b.senders != nil:
		return b.senders.HoldFrom(r.conversation, r.category, false, nil)
	case b.opts.Hold != nil:
		return b.opts.Hold(r.conversation, r.category)
	}
	return nil
}

// holdAgain is like hold, for a submission in a worker's buffer.
func (b *Broadcaster) holdAgain(r rawSubmission) senderCheck {
	if r.check != nil && b.senders != nil {
		return r.check
	}
	r.header = bytes.Clone(r.header)
	return b.hold(r)
}

// rejectHeld rejects a message that has failed its senderCheck. Its publisher may have sent more
// without waiting for the reply, as under overload, so a delta is lost even if it has no id.
func (b *Broadcaster) rejectHeld(m *nats.Msg, refusal *status.Error) {
	b.reportLoss(m, errOverloaded)
	b.rejectMsg(m, refusal)
}

// discard is rejectHeld for the backlog, whose losses are logged together.
func (b *Broadcaster) discard(r *rawSubmission, refusal *status.Error) {
	m := r.copy().Msg
	b.overload.Discarded(m.Reply != "", string(r.conversation), refusal.Description)
	if m.Reply != "" {
		b.rejectHeld(m, refusal)
		return
	}
	b.counts.dropped.Add(1)
	b.reportRejection(m, refusal)
	b.reportLoss(m, refusal)
}
