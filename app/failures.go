package app

import (
	"encoding/json"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/observability/failures"
	"github.com/statuswire/statuswire/internal/ops/clusteradmin"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/replysubject"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// recordRejection records a rejected NATS message.
func (a *App) recordRejection(r ingest.Rejection) {
	a.recordRejectionOfKey(a.runAccess.RequesterKey(&nats.Msg{Reply: replysubject.Publisher(r.Reply), Header: r.Header}), r)
}

func (a *App) recordRejectionOfKey(key string, r ingest.Rejection) {
	kind := failures.Kind{Key: key, Transport: failures.NATS, Operation: failures.Publish, Code: r.Err.ErrCode}
	if r.Category == status.RunRequests {
		var request struct{ Op string }
		_ = json.Unmarshal(r.Data, &request) // an invalid request has no operation
		switch op, known := runop.Find(request.Op); {
		case !known:
			kind.Operation = "run"
		case op.Effect == runop.Reads:
			return
		default:
			kind.Operation = "run." + op.Name
		}
	}
	a.rejections.Record(kind, r.Conversation, r.Err.Description)
}

// recordDeniedPublish records a status that nats-server has rejected, because the key may not publish it
// or its subject has the wrong form.
func (a *App) recordDeniedPublish(subject string) {
	tokens := strings.Split(subject, ".")
	reason := "a status needs the subject status.<conversation>.<category>, not " + status.Quote(subject)
	switch {
	case tokens[0] == "submit" && len(tokens) >= 4: // submit.<node>.<conversation>.<category>
		tokens = tokens[1:]
		reason = "the key may not publish to " + status.Quote("status."+tokens[1]+"."+tokens[2])
	case tokens[0] != "status" || len(tokens) < 2:
		return
	}
	c, _ := status.ParseConversationID(tokens[1]) // empty if it is invalid
	a.rejections.Record(failures.Kind{Transport: failures.NATS, Operation: failures.Publish, Code: status.ErrNotGranted.ErrCode}, c, reason)
}

// Failures returns this node's part of Fleet.CollectFailures.
func (n node) Failures() clusteradmin.Failures {
	f := clusteradmin.Failures{Publishes: n.app.rejections.Recent(), Webhooks: n.app.webhookFailures.Recent()}
	for _, s := range n.app.webhooks.Stats() {
		f.Receivers = append(f.Receivers, clusteradmin.Receiver{
			Name: s.Receiver, Backlog: s.Backlog, Dropped: s.Expired + s.Displaced, LastDelivered: n.app.webhooks.LastDelivered(s.Receiver),
		})
	}
	return f
}

// recordWebhookFailure implements webhooks.Options.OnFailed.
func (a *App) recordWebhookFailure(receiver string, event []byte, httpStatus int, err error) {
	var e struct {
		Type string
		Data struct{ Conversation status.ConversationID }
	}
	_ = json.Unmarshal(event, &e) // the failure counts even without these
	a.webhookFailures.Record(failures.Kind{Receiver: receiver, Operation: e.Type, Code: httpStatus}, e.Data.Conversation, err.Error())
}
