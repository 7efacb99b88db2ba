package gateway

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/session"
	"github.com/statuswire/statuswire/internal/cluster/limitsync"
	"github.com/statuswire/statuswire/internal/cluster/peers"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/latest"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/observability/audit"
	"github.com/statuswire/statuswire/internal/observability/metrics"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/transport/natsws"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/status"
)

// Deps holds the components that a Gateway depends on.
type Deps struct {
	// Verdicts authorizes logins. Links is used instead with Options.KeepLinks, and may
	// otherwise be nil.
	Verdicts  access.Authorizer
	Links     access.CalloutDialer
	Directory access.Directory
	Fanout    *fanout.Fanout
	// MaxConfirmations is set if the directory may change without reporting it. It limits the concurrent
	// checks of open subscriptions.
	MaxConfirmations int
	// SlowConfirmation and HasLastGood apply to those checks; see package access.
	SlowConfirmation time.Duration
	HasLastGood      func(status.ConversationID, status.UserID) bool
	// AccessClaim is set if tokens list the conversations, and names the top-level claim that has
	// the list. Clients are told, so that they get a new token when a conversation is refused.
	AccessClaim string
	// Latest serves latest feeds. If it is nil, they are rejected.
	Latest *latest.Hub
	// RunScope is as in clientconn.Deps.
	RunScope func(ctx context.Context, c status.ConversationID, run string) (*runscope.Scope, error)
	// Requests is the connection on which the gateway forwards requests to the edge of Node,
	// the engine's node name.
	Requests *nats.Conn
	Node     string
	// Edge receives history requests in process. If it is nil, they are sent over Requests.
	Edge relay.Local
	// Screen pre-validates tokens. If it is nil, every token goes to the callout, and an
	// address with too many failed logins is throttled even for valid tokens.
	Screen access.TokenScreener
	// Blocked returns the denial for a blocked user, or nil, whichever callout is in use. It
	// must not do I/O. If Blocked is nil, no user is blocked.
	Blocked func(status.UserID) *session.Denial
	// Hear handles the headers and body of an access change posted by a back end. An error that
	// wraps webhook.ErrForged is not shown to the sender. If Hear is nil, the endpoint is
	// disabled.
	Hear func(http.Header, []byte) error
	// Marks stores checkpoints. If it is nil, no connection is resumable.
	Marks *checkpoint.Store
	// Presence, Audit and Metrics are optional.
	Presence clientconn.Presence
	Audit    *audit.Recorder
	Metrics  *metrics.Metrics
	// Members lists the present users for Phoenix clients. It must not block. If it is nil, the
	// list is empty.
	Members func(status.ConversationID) []presence.Member
	// Peers connects to the other nodes, with which limits are shared. It is nil if there are
	// none.
	Peers *peers.Peers
}

// Stats holds a gateway's current gauges and its totals since creation.
type Stats struct {
	access.Stats
	Sockets    int    // open connections
	SlowCloses uint64 // connections closed for reading too slowly
	Shed       uint64 // low-priority statuses dropped for slow clients
	Sheltered  int    // bytes buffered for slow clients
	Resumed    uint64 // subscriptions resumed from an earlier connection
}

// Gateway is an http.Handler for WebSocket upgrades. Safe for concurrent use.
type Gateway struct {
	deps    Deps
	opts    Options
	origins []originPattern

	admission   *admission
	connections *httpconn.Counter

	access  *access.Access
	relay   *relay.Relay
	hub     *clientconn.Hub
	sockets *natsws.Endpoint
	streams *sse.Endpoint

	forwardedOnce sync.Once // limits warnUntrustedProxy to one warning
}

// New creates a gateway without starting it.
func New(deps Deps, opts Options) (*Gateway, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("gateway options: %w", err)
	}
	g := &Gateway{deps: deps, opts: opts.withDefaults()}
	for _, p := range g.opts.AllowedOrigins {
		pattern, err := parseOriginPattern(p)
		if err != nil {
			return nil, err
		}
		g.origins = append(g.origins, pattern)
	}
	g.admission = newAdmission(g.opts.Limits)
	g.admission.onHit = g.recordLimitHit
	g.connections = httpconn.New(httpconn.Options{
		Addresses:    g.admission.addresses,
		Total:        g.opts.Limits.Connections,
		Spare:        g.opts.SpareConnections,
		RequestRates: g.admission.requestsPerAddress,
		Exempt:       g.isTrustedProxy,
		OnHit: func(v limit.Result, from netip.AddrPort) {
			g.recordLimitHit(v, &slot{from: from}, "")
		},
	})
	accessOptions := g.opts.accessOptions()
	accessOptions.MaxConfirmations = deps.MaxConfirmations
	accessOptions.SlowConfirmation = deps.SlowConfirmation
	g.access = access.New(access.Deps{
		Authorizer: deps.Verdicts, Dialer: deps.Links, Directory: deps.Directory, Screener: deps.Screen, Blocked: deps.Blocked,
		HasLastGood: deps.HasLastGood,
	}, accessOptions)
	g.relay = relay.New(deps.Requests, deps.Node, g.opts.RequestTimeout, g.opts.Logger)
	g.relay.UseLocal(deps.Edge)
	g.hub = clientconn.NewHub(clientconn.Deps{
		Access: g.access, Fanout: deps.Fanout, Relay: g.relay, Checkpoints: deps.Marks, Latest: deps.Latest,
		Presence: deps.Presence, Audit: deps.Audit, Metrics: deps.Metrics, RunScope: deps.RunScope,
		Changed: func(u status.UserID) { g.admission.limitSync.SubscriptionChanged(u) },
	}, g.opts.sessionOptions())
	g.admission.limitSync = limitsync.New(deps.Peers, limitsync.Limits{
		Connections: g.admission.users, Failures: g.admission.failures, AddChanges: g.hub.AddRemoteChanges,
	})
	g.streams = sse.New(g.hub, deps.Fanout, g.opts.streamOptions())
	socketOptions := g.opts.socketOptions()
	socketOptions.AccessClaim = deps.AccessClaim
	var err error
	g.sockets, err = natsws.New(g.hub, socketOptions)
	return g, err
}

// Start starts serving. Upgrades are rejected until it is called.
func (g *Gateway) Start(context.Context) error {
	if err := g.relay.Start(); err != nil {
		return fmt.Errorf("start the gateway: %w", err)
	}
	g.admission.limitSync.Start()
	g.access.Start()
	g.hub.Start()
	return nil
}

// Stop rejects new clients and closes open connections, spread over Options.CloseSpread. It
// returns when all have closed or ctx ends. It is safe to call twice, or without Start.
func (g *Gateway) Stop(ctx context.Context) error {
	err := g.hub.Stop(ctx)
	if err != nil {
		err = fmt.Errorf("stop the gateway: %w", err)
	}
	g.access.Stop(ctx)
	g.admission.limitSync.Stop()
	return errors.Join(err, g.relay.Stop())
}

func (g *Gateway) notifyLatestFeeds(c directory.Change) {
	if g.deps.Latest != nil {
		g.deps.Latest.Changed(c.Conversation, c.User)
	}
}

// DirectoryChanged notifies the gateway of a change that may affect a conversation, a user or the
// whole directory. It does not block. Within a second, clients whose user lost access get an -ERR
// for each subscription to that conversation, and keep their other subscriptions.
func (g *Gateway) DirectoryChanged(c directory.Change) {
	g.notifyLatestFeeds(c)
	if c.Everything() {
		g.access.AllChanged()
		return
	}
	if c.Conversation != "" {
		g.deps.Fanout.Forget(c.Conversation) // it may have been deleted with its statuses
		g.access.Changed(c.Conversation)
	}
	if c.User != "" {
		g.access.UserChanged(c.User)
	}
}

// Recall notifies the gateway that the user was blocked or that some of the user's tokens were
// revoked. user is empty if the token's owner is unknown. It does not block. Within a second,
// the affected clients are disconnected with the reason.
func (g *Gateway) Recall(user status.UserID) { g.access.NotifyRevoked(user) }

// LookAgain rechecks every client after changes since the given time may have been missed. It
// checks blocked users and revoked tokens, and conversation access too if conversations is
// true. When it returns, no client receives data that it has lost access to.
func (g *Gateway) LookAgain(since time.Time, conversations bool) {
	g.deps.Fanout.Forget("") // deletions may have been missed too
	if conversations {
		g.notifyLatestFeeds(directory.Change{})
	}
	g.access.RecheckAll(since, conversations)
}

// AwaitChanges returns nil when the revocations that were reported so far have ended their
// subscriptions. If conversations is set, so must the changes of conversations.
func (g *Gateway) AwaitChanges(ctx context.Context, conversations bool) error {
	return g.hub.AwaitChanges(ctx, conversations)
}

// Redirect closes the connections that were opened before a time with a temporary error, and returns
// their number. Unless all is set, it spares clients that may not reconnect or resume.
func (g *Gateway) Redirect(openedBefore time.Time, all bool) int {
	return g.hub.Redirect(openedBefore, all)
}

// Connections returns the connection counter, which provides the hooks for the HTTP server in
// front of the gateway.
func (g *Gateway) Connections() *httpconn.Counter { return g.connections }

// Stats returns the current statistics.
func (g *Gateway) Stats() Stats {
	b := g.hub.Stats()
	return Stats{
		Stats:   g.access.Stats(),
		Sockets: b.Sessions, SlowCloses: b.SlowCloses, Shed: b.Shed, Sheltered: b.QueuedBytes, Resumed: b.Resumed,
	}
}

var _ http.Handler = (*Gateway)(nil)
