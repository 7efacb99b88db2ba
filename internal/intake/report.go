package intake

import (
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/status"
)

// reportRejection calls Options.OnRejected.
func (b *Broadcaster) reportRejection(m *nats.Msg, refusal *status.Error) {
	// Unlike parse, this finds the conversation also if the category is invalid.
	_, rest, _ := strings.Cut(strings.TrimPrefix(m.Subject, "submit."), ".")
	id, rest, _ := strings.Cut(rest, ".")
	category, _, _ := strings.Cut(rest, ".")
	c, _ := status.ParseConversationID(id)
	b.opts.OnRejected(ingest.Rejection{Conversation: c, Category: status.Category(category), Reply: m.Reply, Header: m.Header, Data: m.Data, Err: refusal})
}

// reportOverload is like reportRejection, without parsing or allocating.
func (b *Broadcaster) reportOverload(r *rawSubmission) {
	b.opts.OnRejected(ingest.Rejection{Conversation: r.conversation, Category: r.category, Reply: unsafeString(r.reply), Err: errOverloaded})
}
