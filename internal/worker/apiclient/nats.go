package apiclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/protocol/natslink"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

const reconnectCheckInterval = 50 * time.Millisecond

// NATS is the Transport over a NATS connection.
type NATS struct {
	nc    *nats.Conn
	inbox *natsconn.Inbox
	offer atomic.Pointer[batchOffer]

	prefix  natslink.Prefix
	replies *replyFilter
}

// NewNATS returns a transport that leaves closing nc to the caller.
func NewNATS(nc *nats.Conn, prefix natslink.Prefix) *NATS {
	return &NATS{nc: nc, inbox: natsconn.NewInbox(nc), prefix: prefix, replies: newReplyFilter(nc, prefix)}
}

// Publish implements Transport.
func (n *NATS) Publish(ctx context.Context, s *Prepared) (Ack, error) {
	reply, err := n.exchange(ctx, n.statusMsg(s, ""), s.Began, expectAck)
	if err != nil {
		return Ack{}, err
	}
	return s.parseAck(reply)
}

// Request implements Transport.
func (n *NATS) Request(ctx context.Context, c status.ConversationID, r status.RunRequest, began time.Time) ([]byte, error) {
	subject := n.prefix.External(status.Subject(c, status.RunRequests))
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
	reply, err := exchange(ctx, &nats.Msg{Subject: subject, Data: body}, began, expectRun)
	if refusal := errorIn(reply); refusal != nil {
		return nil, refusal.asError()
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

// stamp adds the age to a message that is sent next. It first waits for a reconnect, because the age
// would not grow in the buffer of nats.go.
func (n *NATS) stamp(ctx context.Context, m *nats.Msg, began time.Time) error {
	for n.nc.IsReconnecting() {
		if !pause.For(ctx.Done(), reconnectCheckInterval) {
			return Transient(ctx.Err())
		}
	}
	m.Header = withAge(m.Header, began)
	return nil
}

// exchange sends a request, and returns Statuswire's reply.
func (n *NATS) exchange(ctx context.Context, m *nats.Msg, began time.Time, want expectation) ([]byte, error) {
	if err := n.checkInbox(ctx); err != nil {
		return nil, err
	}
	if err := n.stamp(ctx, m, began); err != nil {
		return nil, err
	}
	if !n.replies.othersReply.Load() {
		reply, err := n.nc.RequestMsgWithContext(ctx, n.replies.markDirect(m))
		if err != nil {
			return nil, classifyNATS(err)
		}
		if n.replies.check(reply, want) == nil {
			return reply.Data, nil
		}
	}
	return n.exchangeAmongOthers(ctx, n.replies.markDirect(m), want)
}

// exchangeAmongOthers has a subscription of its own, because nats.go keeps only a request's first reply.
func (n *NATS) exchangeAmongOthers(ctx context.Context, m *nats.Msg, want expectation) ([]byte, error) {
	m.Reply = n.nc.NewInbox()
	if !n.nc.Opts.UseOldRequestStyle {
		m.Reply += ".reply" // as many tokens as checkInbox has tried
	}
	replies := make(chan *nats.Msg, maxReplies)
	sub, err := n.nc.ChanSubscribe(m.Reply, replies)
	if err != nil {
		return nil, classifyNATS(err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only on a closed connection
	if err := n.nc.PublishMsg(m); err != nil {
		return nil, classifyNATS(err)
	}
	var foreign error
	for {
		select {
		case reply := <-replies:
			if isNoResponders(reply) {
				return nil, Transient(nats.ErrNoResponders)
			}
			foreign = n.replies.check(reply, want)
			if foreign == nil {
				return reply.Data, nil
			}
		case <-ctx.Done():
			return nil, cmp.Or(foreign, ctx.Err())
		}
	}
}

// exchangeUntilReconnect fails at a reconnect, which loses the request.
func (n *NATS) exchangeUntilReconnect(ctx context.Context, m *nats.Msg, began time.Time, want expectation) ([]byte, error) {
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
	reply, err := n.exchange(ctx, m, began, want)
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

func isNoResponders(m *nats.Msg) bool { return len(m.Data) == 0 && m.Header.Get("Status") == "503" }

func (n *NATS) statusMsg(s *Prepared, reply string) *nats.Msg {
	m := &nats.Msg{Subject: n.prefix.External(s.Subject), Reply: reply, Data: s.Data}
	if s.generatedID {
		m.Header = nats.Header{status.HeaderMsgID: {s.ID}}
	}
	return m
}

// parseAck parses JetStream's reply, or a rejection by the server, which has the same format.
func (s *Prepared) parseAck(reply []byte) (Ack, error) {
	var a publishReply
	if err := json.Unmarshal(reply, &a); err != nil {
		return Ack{}, fmt.Errorf("reply is not an acknowledgement: %w", err)
	}
	return s.ackOf(a)
}
