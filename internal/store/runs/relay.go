package runs

import (
	"bytes"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/status"
)

// The owner also stores statuses that belong to no run, and relays their acknowledgements. The
// inbox token of such a status is one of these prefixes and the encoded reply subject.
const (
	relayToken    = "r"
	unjoinedToken = "u" // a delta for a run that does not exist
)

// storeAndRelay stores a status outside any run.
func (o *owner) storeAndRelay(m *nats.Msg, token string) {
	out := &nats.Msg{Subject: m.Subject, Header: m.Header, Data: m.Data}
	if m.Reply != "" {
		out.Reply = o.inbox + token + status.SafeToken(m.Reply)
	}
	_ = o.deps.Ingest.PublishMsg(out) // without an acknowledgement, the publisher retries
}

// relay passes an acknowledgement on, if the inbox token is one of storeAndRelay.
func (o *owner) relay(token string, response []byte) bool {
	encoded, unjoined := strings.CutPrefix(token, unjoinedToken)
	if !unjoined {
		var ok bool
		if encoded, ok = strings.CutPrefix(token, relayToken); !ok {
			return false
		}
	}
	if unjoined && parseAck(response).Error == nil {
		response = append(bytes.TrimSuffix(response, []byte("}")), `,"joined":false}`...)
	}
	if reply, err := status.UserIDFromToken(encoded); err == nil {
		o.finish(&pendingStatus{reply: string(reply)}, response)
	}
	return true
}

// storeWithoutRun is submit for a status whose run does not exist. It is an ordinary status, but
// the publisher of a delta is told, because the id may be misspelled.
func (o *owner) storeWithoutRun(s *submission) (bool, *status.Error) {
	if statusErr := checkOrdinary(s.fields); statusErr != nil {
		return false, statusErr
	}
	if _, err := status.ParseUserID(s.m.Reply); err != nil || s.fields.Run == "" || s.fields.Raw("append") == nil {
		return false, nil // there is nothing to tell, or relay could not decode the reply subject
	}
	o.storeAndRelay(s.m, unjoinedToken)
	return true, nil
}

// checkOrdinary rejects an empty delta for a run that does not exist.
func checkOrdinary(fields status.RunFields) *status.Error {
	if string(fields.Raw("text")) == `""` {
		return status.ErrNoText.Withf("text is empty, and run %q is not found: start the run first", fields.Run)
	}
	return nil
}
