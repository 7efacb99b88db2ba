package runs

import (
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/status"
)

// The inbox token of a relayed status is one of these prefixes and the encoded reply subject.
const (
	relayToken    = 'r'
	unjoinedToken = 'u' // a delta for a run that does not exist
)

// relay stores statuses that belong to no run, and passes on their acknowledgements, which must
// not depend on a term.
type relay struct {
	nc    *nats.Conn
	store *journal.Store
	inbox string // subject prefix for the acknowledgements
}

// storeAndRelay stores a status outside any run.
func (r *relay) storeAndRelay(m *nats.Msg, token byte) {
	out := &nats.Msg{Subject: m.Subject, Header: m.Header, Data: m.Data}
	if m.Reply != "" {
		out.Reply = r.inbox + string(token) + status.SafeToken(m.Reply)
	}
	_ = r.store.Publish(out) // without an acknowledgement, the publisher retries
}

// handleAck passes an acknowledgement on to the publisher.
func (r *relay) handleAck(m *inproc.Msg) {
	token := string(m.Subject[len(r.inbox):])
	response := m.Data
	switch {
	case len(response) == 0: // no responders
		response = errUnavailable.Response()
	case token[0] == unjoinedToken && journal.ParseAck(response).Error == nil:
		response = journal.WithField(response, `"joined":false`)
	}
	if reply, err := status.UserIDFromToken(token[1:]); err == nil {
		_ = r.nc.Publish(string(reply), response) // without it, the publisher retries
	}
}

// storeWithoutRun is Submit for a status whose run does not exist. It is an ordinary status, but
// the publisher of a delta is told, because the id may be misspelled.
func (r *relay) storeWithoutRun(sub *submission) (bool, *status.Error) {
	if statusErr := checkOrdinary(sub.fields); statusErr != nil {
		return false, statusErr
	}
	if _, err := status.ParseUserID(sub.msg.Reply); err != nil || sub.fields.Run == "" || sub.fields.Raw("append") == nil {
		return false, nil // there is nothing to tell, or handleAck could not decode the reply subject
	}
	r.storeAndRelay(sub.msg, unjoinedToken)
	return true, nil
}

// checkOrdinary rejects an empty delta for a run that does not exist.
func checkOrdinary(fields status.RunFields) *status.Error {
	if string(fields.Raw("text")) == `""` {
		return status.ErrNoText.Withf("text is empty, and run %q is not found: start the run first", fields.Run)
	}
	return nil
}
