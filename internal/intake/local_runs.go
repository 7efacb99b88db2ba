package intake

import (
	"bytes"
	"context"

	"github.com/statuswire/statuswire/status"
)

// AdmitRunRequest checks the conversation of a run request that did not arrive over NATS. It
// works between Start and Stop.
func (s *Service) AdmitRunRequest(ctx context.Context, c status.ConversationID) *status.Error {
	return s.checkCategory(localSink{s}.newLookupFunc(ctx), c, status.RunRequests)
}

// looksLikeDelta guesses from an unvalidated payload that Runs wants it, which saves validating it
// twice. A wrong guess only selects the slow path.
func looksLikeDelta(payload []byte) bool {
	return bytes.Contains(payload, []byte(`append":`)) && bytes.Contains(payload, []byte(`"run":`))
}
