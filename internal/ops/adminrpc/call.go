// Package adminrpc sends requests to the admin service, over NATS or through its HTTP API.
// Packages adminclient and adminhttp and the commands use it.
package adminrpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"github.com/nats-io/nuid"

	"github.com/statuswire/statuswire/internal/platform/natsconn"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/status"
)

// clientTimeout applies to requests whose context has no deadline. It is longer than any of the
// service's own timeouts.
const clientTimeout = 90 * time.Second

// Caller sends requests on one connection. Safe for concurrent use.
type Caller struct {
	Conn *nats.Conn
	// Name is the name of the connection's key, which is the last token of each subject.
	Name string
	// Inbox chooses the prefix of reply subjects. Default: the connection's prefix.
	Inbox *natsconn.Inbox
	// Remote, if set, carries the requests over HTTP instead, and the other fields are unused.
	Remote *Remote
}

// Handle holds a Caller without exposing it. adminclient.Client is a Handle, so the commands can
// create one for any Caller.
type Handle struct{ caller Caller }

// Handle returns a Handle for c.
func (c Caller) Handle() *Handle { return &Handle{c} }

// Caller returns the Caller that h holds.
func (h *Handle) Caller() Caller { return h.caller }

// MaxPayload returns the server's limit on the size of a request, in bytes.
func (c Caller) MaxPayload() int64 {
	if c.Remote != nil {
		return c.Remote.maxPayload
	}
	return c.Conn.MaxPayload()
}

// Request is Caller.Call that returns the reply.
func Request[R any](ctx context.Context, c Caller, subject string, request any) (reply R, err error) {
	err = c.Call(ctx, subject, request, &reply)
	return reply, err
}

// Call sends request as JSON to admin.<subject> and decodes the reply into response. An error
// reply is returned as a *status.Error.
func (c Caller) Call(ctx context.Context, subject string, request, response any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	return c.Send(ctx, subject, body, response)
}

// Send sends an encoded request to admin.<subject>.<name>.
func (c Caller) Send(ctx context.Context, subject string, body []byte, response any) error {
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, clientTimeout)
		defer cancel()
	}
	reply, err := c.exchange(ctx, subject, body)
	if statusErr := (*status.Error)(nil); errors.As(err, &statusErr) {
		return statusErr
	}
	if errors.Is(err, nats.ErrNoResponders) {
		return ErrNoService
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return timeoutError(subject, err)
	}
	if err != nil {
		return fmt.Errorf("admin.%s: %w", subject, err)
	}
	if err := json.Unmarshal(reply, response); err != nil {
		return fmt.Errorf("admin.%s: invalid reply: %w", subject, err)
	}
	return nil
}

func (c Caller) exchange(ctx context.Context, subject string, body []byte) ([]byte, error) {
	if c.Remote != nil {
		return c.Remote.exchange(ctx, http.MethodPost, "/rpc/"+subject, body)
	}
	m, err := c.request(ctx, "admin."+subject+"."+c.Name, body)
	if err != nil {
		return nil, err
	}
	if code := m.Header.Get(micro.ErrorCodeHeader); code != "" {
		return nil, ReplyError(code, m)
	}
	return m.Data, nil
}

// tokenHeader identifies the bearer token that ctx carries, if any, so that the admin service
// can detect a revocation while the request waits.
func tokenHeader(ctx context.Context) nats.Header {
	if key := credential.From[credential.Key](ctx); key != nil {
		return nats.Header{credential.HeaderTokenHash: {key.TokenHash}}
	}
	return nil
}

func (c Caller) request(ctx context.Context, subject string, body []byte) (*nats.Msg, error) {
	prefix, err := c.inboxPrefix(ctx)
	if err != nil {
		return nil, err
	}
	m := &nats.Msg{Subject: subject, Header: tokenHeader(ctx), Data: body}
	if prefix == "" {
		return c.Conn.RequestMsgWithContext(ctx, m)
	}
	m.Reply = prefix + "." + nuid.Next()
	inbox, err := c.Conn.SubscribeSync(m.Reply)
	if err != nil {
		return nil, err
	}
	defer func() { _ = inbox.Unsubscribe() }() // fails only on a closed connection
	if err := c.Conn.PublishMsg(m); err != nil {
		return nil, err
	}
	return inbox.NextMsgWithContext(ctx)
}

func (c Caller) inboxPrefix(ctx context.Context) (string, error) {
	if c.Inbox == nil {
		return "", nil
	}
	prefix, err := c.Inbox.Prefix(ctx)
	for errors.Is(err, nats.ErrDisconnected) { // the next probe waits for the reconnect
		prefix, err = c.Inbox.Prefix(ctx)
	}
	if errors.Is(err, natsconn.ErrInboxDenied) {
		return "", status.ErrNotGranted.Withf("%v, or at that of the key %q: check that the connection has logged in with that key", err, c.Name)
	}
	return prefix, err
}

// timeoutError returns a timeout error with advice on retrying. Any verb not known to be
// read-only is treated as a change.
func timeoutError(subject string, err error) error {
	switch subject[strings.LastIndex(subject, ".")+1:] {
	case "list", "show", "why", "overview", "presence":
		return fmt.Errorf("admin.%s: request timed out: try again (%w)", subject, err)
	}
	return fmt.Errorf("admin.%s: request timed out but may have been applied: check before you retry (%w)", subject, err)
}

// ErrNoService is returned when the admin service is not responding.
var ErrNoService = errors.New("the admin service does not respond: check that the server is running and that this is its operator key")

// ReplyError decodes an error reply, falling back to its headers if it has no body.
func ReplyError(code string, m *nats.Msg) *status.Error {
	var body struct {
		Error *status.Error `json:"error"`
	}
	if json.Unmarshal(m.Data, &body) == nil && body.Error != nil {
		return body.Error
	}
	n, err := strconv.Atoi(code)
	if err != nil {
		n = status.ErrInternal.Code
	}
	return &status.Error{Code: n, ErrCode: status.ErrInternal.ErrCode, Description: m.Header.Get(micro.ErrorHeader)}
}
