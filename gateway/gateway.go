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
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/httpconn"
	"github.com/statuswire/statuswire/internal/transport/natsws"
	"github.com/statuswire/statuswire/internal/transport/relay"
	"github.com/statuswire/statuswire/internal/transport/sse"
	"github.com/statuswire/statuswire/status"
)

// Deps are the parts that a gateway works with.
type Deps struct {
	// Verdicts decide about logins. With Options.KeepLinks Links do, else nil.
	Verdicts  access.Authorizer
	Links     access.CalloutDialer
	Directory access.Directory
	Fanout    *fanout.Fanout
	// Latest may be nil: then latest feeds are refused.
	Latest *latest.Hub
	// Requests is the gateway's own connection, on which it forwards requests to the edge
	// of its node, which the engine names.
	Requests *nats.Conn
	Node     string
	// Edge takes history requests directly. It may be nil: then they go over Requests too.
	Edge relay.Local
	// Screen may be nil: then a verdict is asked for each token, and an address that
	// has failed too often has to wait with all its tokens.
	Screen access.TokenScreener
	// Blocked is the denial of a user who is blocked, whoever decides; nil for any
	// other. It answers from memory. Nil: nobody is.
	Blocked func(status.UserID) *session.Denial
	// Hear takes in a change of access that was posted, with its headers; an error that
	// wraps webhook.ErrForged is not for its sender. Nil: nothing is posted here.
	Hear func(http.Header, []byte) error
	// Marks may be nil: then no connection is resumable.
	Marks *checkpoint.Store
	// Presence, Audit and Metrics may be nil: then nobody hears.
	Presence clientconn.Presence
	Audit    *audit.Recorder
	Metrics  *metrics.Metrics
	// Members lists who is present, for Phoenix clients. It does not wait. Nil: nobody is.
	Members func(status.ConversationID) []presence.Member
	// Peers are the other nodes, for which limits hold as well. Nil: there are none.
	Peers *peers.Peers
}

// Stats counts what a gateway holds now, and what it did since it was made.
type Stats struct {
	access.Stats
	Sockets    int    // connections that are open
	SlowCloses uint64 // of them closed because they read too slowly
	Shed       uint64 // statuses of low priority left out because a browser was slow
	Sheltered  int    // bytes that wait for slow browsers
	Resumed    uint64 // subscriptions that went on where an earlier connection was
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

	forwardedOnce sync.Once // guards a warning
}

// New makes a gateway. It starts nothing.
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
	g.access = access.New(access.Deps{
		Authorizer: deps.Verdicts, Dialer: deps.Links, Directory: deps.Directory, Screener: deps.Screen, Blocked: deps.Blocked,
	}, g.opts.accessOptions())
	g.relay = relay.New(deps.Requests, deps.Node, g.opts.RequestTimeout, g.opts.Logger)
	g.relay.UseLocal(deps.Edge)
	g.hub = clientconn.NewHub(clientconn.Deps{
		Access: g.access, Fanout: deps.Fanout, Relay: g.relay, Checkpoints: deps.Marks, Latest: deps.Latest,
		Presence: deps.Presence, Audit: deps.Audit, Metrics: deps.Metrics,
		Changed: func(u status.UserID) { g.admission.limitSync.SubscriptionChanged(u) },
	}, g.opts.sessionOptions())
	g.admission.limitSync = limitsync.New(deps.Peers, limitsync.Limits{
		Connections: g.admission.users, Failures: g.admission.failures, AddChanges: g.hub.AddRemoteChanges,
	})
	g.streams = sse.New(g.hub, deps.Fanout, g.opts.streamOptions())
	var err error
	g.sockets, err = natsws.New(g.hub, g.opts.socketOptions())
	return g, err
}

// Start begins to serve; before it, upgrades are refused.
func (g *Gateway) Start(context.Context) error {
	if err := g.relay.Start(); err != nil {
		return fmt.Errorf("start the gateway: %w", err)
	}
	g.admission.limitSync.Start()
	g.access.Start()
	g.hub.Start()
	return nil
}

// Stop refuses new browsers, closes the open ones over Options.CloseSpread, and
// returns when all have ended or ctx has. Stopping twice, or without Start, is fine.
func (g *Gateway) Stop(ctx context.Context) error {
	err := g.hub.Stop(ctx)
	if err != nil {
		err = fmt.Errorf("stop the gateway: %w", err)
	}
	g.access.Stop(ctx)
	g.admission.limitSync.Stop()
	return errors.Join(err, g.relay.Stop())
}

// AccessChanged tells the gateway that the owner or the members of a
// conversation have changed, or that it is gone. It does not wait: within a
// second, browsers whose user lost access lose their subscriptions there, each
// with an -ERR, and keep the rest.
func (g *Gateway) AccessChanged(c status.ConversationID) {
	g.notifyLatestFeeds(directory.Change{Conversation: c})
	g.access.Changed(c)
}

func (g *Gateway) notifyLatestFeeds(c directory.Change) {
	if g.deps.Latest != nil {
		g.deps.Latest.Changed(c.Conversation, c.User)
	}
}

// DirectoryChanged is AccessChanged for what the change is about.
func (g *Gateway) DirectoryChanged(c directory.Change) {
	g.notifyLatestFeeds(c)
	if c.Everything() {
		g.access.AllChanged()
		return
	}
	if c.Conversation != "" {
		g.deps.Fanout.Forget(c.Conversation) // it may be gone, with all that was stored
		g.access.Changed(c.Conversation)
	}
	if c.User != "" {
		g.access.UserChanged(c.User)
	}
}

// Recall tells the gateway that the user is blocked, or that tokens of the user count no
// more; "" is for a token of which nobody knows whose it is. It does not wait: within a
// second, the browsers that it concerns are closed, with the reason.
func (g *Gateway) Recall(user status.UserID) { g.access.NotifyRevoked(user) }

// LookAgain looks at every browser, when changes may have been missed since then: of users
// and tokens that were taken back and, with conversations, of those too. It returns when
// nobody is given anything any more who may not have it.
func (g *Gateway) LookAgain(since time.Time, conversations bool) {
	g.deps.Fanout.Forget("") // of what was deleted it may not have heard either
	if conversations {
		g.notifyLatestFeeds(directory.Change{})
	}
	g.access.RecheckAll(since, conversations)
}

// Connections counts the connections of the HTTP server that the gateway is behind,
// whose hooks are its.
func (g *Gateway) Connections() *httpconn.Counter { return g.connections }

// Stats returns the counts of now.
func (g *Gateway) Stats() Stats {
	b := g.hub.Stats()
	return Stats{
		Stats:   g.access.Stats(),
		Sockets: b.Sessions, SlowCloses: b.SlowCloses, Shed: b.Shed, Sheltered: b.QueuedBytes, Resumed: b.Resumed,
	}
}

var _ http.Handler = (*Gateway)(nil)
