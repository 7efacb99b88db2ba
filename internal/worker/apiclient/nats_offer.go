package apiclient

import (
	"context"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const offerTimeout = 10 * time.Second

// batchOffer is a server's reply to runop.HeaderBatchQuery. After a reconnect, the connection may have
// another server.
type batchOffer struct {
	serverID string
	subject  string // empty if it takes no batches, or has not replied yet
}

func (n *NATS) takesBatches(p *Prepared) bool {
	if n.replies.isExternal() {
		return false
	}
	known := n.offer.Load()
	serverID := n.nc.ConnectedServerId()
	if known != nil && known.serverID == serverID {
		return known.subject != ""
	}
	asked := &batchOffer{serverID: serverID}
	if serverID != "" && n.nc.Opts.Nkey != "" && n.offer.CompareAndSwap(known, asked) {
		go func() { n.offer.CompareAndSwap(asked, n.askForOffer(serverID, p)) }()
	}
	return false
}

// askForOffer reads the run of a delta, which its worker may do. It returns nil without a
// clear reply, so that the next delta asks again.
func (n *NATS) askForOffer(serverID string, p *Prepared) *batchOffer {
	request := nats.NewMsg(status.Subject(p.Conversation, status.RunRequests))
	request.Header.Set(runop.HeaderBatchQuery, n.nc.Opts.Nkey+" "+serverID)
	request.Data, _ = strictjson.Encode(GetState(status.RunFieldsOf(p.Data).Run)) // strings always encode
	reply, err := n.nc.RequestMsg(request, offerTimeout)
	if err != nil || status.ErrorOf(reply.Data) != nil {
		return nil
	}
	return &batchOffer{serverID, reply.Header.Get(runop.HeaderBatchSubject)}
}

// appendStatus keeps a generated id out of the status, as statusMsg does.
func (n *NATS) appendStatus(body []byte, p *Prepared) []byte {
	body = append(append(body, `"status":`...), p.Data...)
	if p.generatedID {
		body = strconv.AppendQuote(append(body, `,"id":`...), p.ID)
	}
	return body
}

func (n *NATS) sendBatch(ctx context.Context, body []byte, began time.Time) ([]byte, error) {
	offer := n.offer.Load()
	if offer == nil || offer.subject == "" || offer.serverID != n.nc.ConnectedServerId() {
		return nil, errSendAlone
	}
	reply, err := n.exchange(ctx, &nats.Msg{Subject: offer.subject, Data: body}, began, expectBatch)
	if refusal := status.ErrorOf(reply); refusal != nil {
		return nil, refusal
	}
	return reply, err
}
