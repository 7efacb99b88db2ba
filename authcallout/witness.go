package authcallout

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/platform/natsconn"
)

// Witness observes an external auth callout's responses to the local server and stores each
// decision in the session registry, because nats-server does not pass the user JWT on to the
// gateway. It never responds itself. It can be started and stopped once.
//
//	nats-server ── request JWT ──▶ external callout
//	     │       └────────▶ Witness: identifies the connection
//	     ◀── response JWT ──────── external callout
//	         └────────────▶ Witness: stores the user JWT or denial
//
// The stored user JWT is signed by the external callout. It is verified when it is converted to
// a grant.
type Witness struct {
	nc       *nats.Conn
	deps     WitnessDeps
	messages chan *nats.Msg
	counters counters
	running  sync.WaitGroup

	mu   sync.Mutex // guards subs
	subs []*nats.Subscription

	pending map[string]pendingRequest // by reply subject; used only by run
}

// WitnessDeps holds the dependencies of a Witness. All are required.
type WitnessDeps struct {
	// ServerID returns the public key of the server to observe.
	ServerID func() string
	// Issuer is the public account key that signs responses: auth_callout's issuer.
	Issuer string
	// Answers matches the subjects on which the server receives responses.
	Answers string
	// Sessions is where the gateway registers its callout connections.
	Sessions *session.Registry
	// OnVerdict is called with each authorization decision. It must not block.
	OnVerdict func(Verdict)
}

// pendingRequest is an observed request that has no response yet.
type pendingRequest struct {
	key        session.Key
	address    string
	userNkey   string
	receivedAt time.Time
}

// Limits of a Witness.
const (
	// witnessQueueSize is the number of requests and responses that can be buffered.
	witnessQueueSize = 8192
	// Once pendingSweepThreshold requests are pending, those older than pendingTTL are dropped.
	// No server waits that long for a response.
	pendingSweepThreshold = 4096
	pendingTTL            = time.Minute
)

// NewWitness returns a Witness that is not yet started. nc must be allowed to subscribe to
// $SYS.REQ.USER.AUTH and to the response subjects in the callout's account.
// Set its option ExternalCallout.
func NewWitness(nc *nats.Conn, deps WitnessDeps) *Witness {
	return &Witness{nc: nc, deps: deps, messages: make(chan *nats.Msg, witnessQueueSize), pending: map[string]pendingRequest{}}
}

// Start returns once the subscriptions are active.
func (w *Witness) Start(ctx context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	// Sharing one channel ensures that a request is handled before its response.
	for _, subject := range []string{requestSubject, w.deps.Answers} {
		sub, err := w.nc.ChanSubscribe(subject, w.messages)
		if err != nil {
			return fmt.Errorf("authcallout: subscribe: %w", err)
		}
		w.subs = append(w.subs, sub)
	}
	if err := natsconn.Flush(ctx, w.nc, flushTimeout); err != nil {
		return fmt.Errorf("authcallout: subscribe: %w", err)
	}
	w.running.Go(w.run) // exits when Stop closes the channel
	return nil
}

// Stop stops observing. It is safe to call twice, or without Start.
func (w *Witness) Stop(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var errs []error
	for _, sub := range w.subs {
		if err := sub.Unsubscribe(); err != nil && !errors.Is(err, nats.ErrConnectionClosed) {
			errs = append(errs, err)
		}
	}
	if w.subs != nil {
		close(w.messages)
		w.running.Wait()
	}
	w.subs = nil
	return errors.Join(errs...)
}

// Stats returns the counts since Start.
func (w *Witness) Stats() Stats { return w.counters.snapshot() }

func (w *Witness) run() {
	for m := range w.messages {
		if m.Subject == requestSubject {
			w.handleRequest(m)
		} else {
			w.handleResponse(m)
		}
	}
}

// handleRequest records a request for one of the gateway's callout connections. The request is
// not verified: only the local server can publish to that subject, and the record serves only
// to match the response to its connection.
func (w *Witness) handleRequest(m *nats.Msg) {
	c, err := peek(string(m.Data), w.deps.ServerID())
	if err != nil {
		return // from another server
	}
	if _, ok := w.deps.Sessions.Ask(c.key()); !ok {
		return // not from the gateway
	}
	now := time.Now()
	if len(w.pending) >= pendingSweepThreshold {
		for reply, a := range w.pending {
			if now.Sub(a.receivedAt) > pendingTTL {
				delete(w.pending, reply)
			}
		}
	}
	w.pending[m.Reply] = pendingRequest{key: c.key(), address: c.Request.Client.Host, userNkey: c.Request.UserNkey, receivedAt: now}
}

func (w *Witness) handleResponse(m *nats.Msg) {
	a, ok := w.pending[m.Subject]
	if !ok {
		return
	}
	userJWT, err := w.parseResponse(m, a)
	if err != nil {
		return // the server ignores it too and keeps waiting
	}
	delete(w.pending, m.Subject)
	v := Verdict{Key: a.key, Address: a.address, Duration: time.Since(a.receivedAt)}
	if userJWT == "" {
		// The external callout's reason may be meant only for its operator, so use a generic
		// one.
		v.Denial = &session.Denial{Reason: "the authorization service refused this login", Final: true, BadToken: true}
		v.Cause = CauseRefused
		w.counters.addDecision(v)
		w.deps.Sessions.Deny(a.key, v.Denial)
	} else {
		w.counters.addDecision(v)
		w.deps.Sessions.Grant(a.key, userJWT)
	}
	w.deps.OnVerdict(v)
}

// parseResponse returns the response's user JWT, "" for a denial, or an error if the message is
// not a valid response to the request. An empty message is a denial.
func (w *Witness) parseResponse(m *nats.Msg, a pendingRequest) (userJWT string, err error) {
	if len(m.Data) == 0 {
		return "", nil
	}
	c, err := jwt.DecodeAuthorizationResponseClaims(string(m.Data))
	switch {
	case err != nil:
		return "", err
	case c.Issuer != w.deps.Issuer || c.Subject != a.userNkey || c.Audience != a.key.ServerID:
		return "", errOtherServer
	case c.Error != "":
		return "", nil
	}
	return c.Jwt, nil
}
