package apiclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/protocol/ingest"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// NATS is the Transport over a NATS connection.
type NATS struct {
	nc    *nats.Conn
	inbox *natsconn.Inbox
	offer atomic.Pointer[batchOffer]
}

// NewNATS returns a transport that leaves closing nc to the caller.
func NewNATS(nc *nats.Conn) *NATS { return &NATS{nc: nc, inbox: natsconn.NewInbox(nc)} }

// Publish implements Transport.
func (n *NATS) Publish(ctx context.Context, s *Prepared) (Ack, error) {
	reply, err := n.exchange(ctx, s.natsMsg(""))
	if err != nil {
		return Ack{}, err
	}
	return s.parseAck(reply)
}

// Request implements Transport.
func (n *NATS) Request(ctx context.Context, c status.ConversationID, r status.RunRequest) ([]byte, error) {
	subject := status.Subject(c, status.RunRequests)
	if r.User != "" {
		key, err := n.ActingKey(r.Op)
		if err != nil {
			return nil, err
		}
		subject = runop.ActSubject(string(c), key)
	}
	shorten.Request(&r)
	body, err := strictjson.Encode(r)
	if err != nil {
		return nil, err
	}
	exchange := n.exchange
	if r.Wait != "" {
		exchange = n.exchangeUntilReconnect
	}
	reply, err := exchange(ctx, &nats.Msg{Subject: subject, Data: body})
	if refusal := status.ErrorOf(reply); refusal != nil {
		return nil, refusal
	}
	return reply, err
}

// ActingKey returns the name of the connection's key, for an operation in the name of a user.
func (n *NATS) ActingKey(op string) (string, error) {
	inbox, named := strings.CutPrefix(n.nc.Opts.InboxPrefix, status.ReplyKey+".")
	if !named {
		return "", status.ErrNotGranted.Withf("only a key that was created with --act-for-users may %s: connect with it, and set its inbox prefix", op)
	}
	key, _, _ := strings.Cut(inbox, ".")
	return key, nil
}

// checkInbox keeps a request from being executed if its reply cannot arrive.
func (n *NATS) checkInbox(ctx context.Context) error {
	_, err := n.inbox.Prefix(ctx)
	if errors.Is(err, natsconn.ErrInboxDenied) {
		return status.ErrNotGranted.Withf(`%v: for the key NAME, connect with nats.CustomInboxPrefix("%s.NAME"), and for service.nk without that option`, err, status.ReplyKey)
	}
	return classifyNATS(err)
}

func (n *NATS) exchange(ctx context.Context, m *nats.Msg) ([]byte, error) {
	if err := n.checkInbox(ctx); err != nil {
		return nil, err
	}
	reply, err := n.nc.RequestMsgWithContext(ctx, m)
	if err != nil {
		return nil, classifyNATS(err)
	}
	return reply.Data, nil
}

// exchangeUntilReconnect fails at a reconnect, which loses the request.
func (n *NATS) exchangeUntilReconnect(ctx context.Context, m *nats.Msg) ([]byte, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	reconnected := n.nc.StatusChanged(nats.CONNECTED)
	defer n.nc.RemoveStatusListener(reconnected)
	go func() {
		select {
		case <-reconnected:
			cancel(nats.ErrDisconnected)
		case <-ctx.Done():
		}
	}()
	reply, err := n.exchange(ctx, m)
	if err != nil && errors.Is(context.Cause(ctx), nats.ErrDisconnected) {
		return nil, Transient(nats.ErrDisconnected)
	}
	return reply, err
}

func classifyNATS(err error) error {
	for _, temporary := range []error{nats.ErrTimeout, nats.ErrNoResponders, nats.ErrReconnectBufExceeded, nats.ErrDisconnected} {
		if errors.Is(err, temporary) {
			return Transient(err)
		}
	}
	return err
}

func (s *Prepared) natsMsg(reply string) *nats.Msg {
	m := &nats.Msg{Subject: s.Subject, Reply: reply, Data: s.Data}
	if s.generatedID {
		m.Header = nats.Header{status.HeaderMsgID: {s.ID}}
	}
	return m
}

// parseAck parses JetStream's reply, or a rejection by the server, which has the same format.
func (s *Prepared) parseAck(reply []byte) (Ack, error) {
	var a ingest.Reply
	switch err := json.Unmarshal(reply, &a); {
	case err != nil:
		return Ack{}, fmt.Errorf("reply is not an acknowledgement: %w", err)
	case a.Error == nil && a.Stream == "":
		return Ack{}, errors.New("reply is not an acknowledgement: it names no stream")
	}
	return s.ackOf(a)
}
