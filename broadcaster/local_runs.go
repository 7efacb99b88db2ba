package broadcaster

import (
	"context"

	"github.com/statuswire/statuswire/status"
)

// AdmitRunRequest checks the conversation of a run request that did not arrive over NATS. It
// works between Start and Stop.
func (b *Broadcaster) AdmitRunRequest(ctx context.Context, c status.ConversationID) *status.Error {
	return b.checkCategory(localSink{b}.newLookupFunc(ctx), c, status.RunRequests)
}
