package runs

import (
	"bytes"
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/inproc"
	"github.com/statuswire/statuswire/status"
)

// The service also stores statuses that belong to no run, and relays their acknowledgements, which
// must not depend on a term. The inbox token of such a status is one of these prefixes and the
// encoded reply subject.
const (
	relayToken    = 'r'
	unjoinedToken = 'u' // a delta for a run that does not exist
)

// storeAndRelay stores a status outside any run.
func (s *Service) storeAndRelay(m *nats.Msg, token byte) {
	out := &nats.Msg{Subject: m.Subject, Header: m.Header, Data: m.Data}
	if m.Reply != "" {
		out.Reply = s.relayInbox + string(token) + status.SafeToken(m.Reply)
	}
	_ = s.deps.Ingest.PublishMsg(out) // without an acknowledgement, the publisher retries
}

// relay passes an acknowledgement on to the publisher.
func (s *Service) relay(m *inproc.Msg) {
	token, response := string(m.Subject[len(s.relayInbox):]), m.Data
	switch {
	case len(response) == 0: // no responders
		response = errUnavailable.Response()
	case token[0] == unjoinedToken && parseAck(response).Error == nil:
		response = slices.Concat(bytes.TrimSuffix(response, []byte("}")), []byte(`,"joined":false}`))
	}
	if reply, err := status.UserIDFromToken(token[1:]); err == nil {
		_ = s.deps.Ingest.Publish(string(reply), response) // without it, the publisher retries
	}
}

// storeWithoutRun is Submit for a status whose run does not exist. It is an ordinary status, but
// the publisher of a delta is told, because the id may be misspelled.
func (s *Service) storeWithoutRun(sub *submission) (bool, *status.Error) {
	if statusErr := checkOrdinary(sub.fields); statusErr != nil {
		return false, statusErr
	}
	if _, err := status.ParseUserID(sub.m.Reply); err != nil || sub.fields.Run == "" || sub.fields.Raw("append") == nil {
		return false, nil // there is nothing to tell, or relay could not decode the reply subject
	}
	s.storeAndRelay(sub.m, unjoinedToken)
	return true, nil
}

// checkOrdinary rejects an empty delta for a run that does not exist.
func checkOrdinary(fields status.RunFields) *status.Error {
	if string(fields.Raw("text")) == `""` {
		return status.ErrNoText.Withf("text is empty, and run %q is not found: start the run first", fields.Run)
	}
	return nil
}
