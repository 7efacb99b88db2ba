package app

import (
	"context"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/store/natsconf"
	"github.com/statuswire/statuswire/status"
)

// startActing serves the NATS requests whose subject names their key: batches, and cancels and answers
// for users.
func (a *App) startActing(ctx context.Context) error {
	nc, err := a.connect(natsconf.ComponentBroadcaster)
	if err != nil {
		return err
	}
	batches := a.newNATSBatches(nc)
	_, err = nc.Subscribe(runop.MappedActSubject(a.engine.Node(), "*", "*"), func(m *nats.Msg) {
		id, name := runop.ParseMappedActSubject(m.Subject)
		if id == runop.BatchToken {
			batches.serve(name, m)
			return
		}
		if !status.CanReply(m.Reply, status.ReplyKey, status.ReplyImport) { // this connection may also write to the stream
			return
		}
		c, err := status.ParseConversationID(id)
		reply := func(data []byte) {
			if refusal := status.ErrorOf(data); refusal != nil {
				a.recordRejectionOfKey(name, ingest.Rejection{Conversation: c, Category: status.RunRequests, Data: m.Data, Err: refusal})
			}
			_ = nc.Publish(m.Reply, data) // if this fails, the service retries
		}
		if err != nil {
			reply(status.ErrBadRequest.Withf("%v", err).Response())
			return
		}
		login, refusal := a.runAccess.ActingKey(name, c)
		if refusal != nil {
			a.audit.Record(audit.Event{Kind: audit.KindRefused, Actor: name, Conversation: c, Reason: refusal.Description})
			reply(refusal.Response())
			return
		}
		a.runs.RequestForUser(c, login, m.Data, reply)
	})
	if err != nil {
		return err
	}
	return natsconn.Flush(ctx, nc, a.opts.DrainTimeout)
}
