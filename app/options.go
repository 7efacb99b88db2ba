package app

import (
	"cmp"
	"errors"
	"log/slog"
	"time"

	"github.com/statuswire/statuswire/authcallout"
	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/auth/directory/external"
	"github.com/statuswire/statuswire/internal/delivery/checkpoint"
	"github.com/statuswire/statuswire/internal/delivery/fanout"
	"github.com/statuswire/statuswire/internal/delivery/presence"
	"github.com/statuswire/statuswire/internal/edge"
	"github.com/statuswire/statuswire/internal/gateway"
	"github.com/statuswire/statuswire/internal/intake"
	"github.com/statuswire/statuswire/internal/runs"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/watchdog"
)

// Options holds the settings of the process and of each component. The zero value of a field
// selects its default.
type Options struct {
	// DataDir holds keys, streams, NATS CLI contexts and endpoints.json.
	// It is created if missing. Default "data".
	DataDir string

	// NoPorts opens only the listeners whose address is set in HTTP, Metrics, AdminHTTP or
	// Engine.Listen. Reach the server through App.Handler and App.Publisher. Start then also
	// locks DataDir. Default: false.
	NoPorts bool

	// HTTP is the listen address for the page, the WebSocket endpoint and the health checks.
	// Default "127.0.0.1:8080"; port 0 picks a free port.
	HTTP string

	// TLS enables HTTPS on the HTTP listener. Default: disabled.
	TLS TLS

	// Metrics is the listen address for /metrics. MetricsOnHTTP uses the HTTP listener, and
	// MetricsNone disables metrics. Default "127.0.0.1:9464", or a free port if that is in use
	// or HTTP has port 0.
	Metrics string

	// AdminHTTP is the address of the listener for the admin API; AdminOnHTTP is the HTTP
	// address, AdminNone disables the API. Default "127.0.0.1:8081", or a free port if
	// that is taken or HTTP has port 0.
	AdminHTTP string

	// AdminPprof serves Go runtime profiles to operator keys at /debug/pprof/ on the admin API's
	// own listener. Default: disabled.
	AdminPprof bool

	// AdminTLS enables HTTPS on the admin API's own listener. Default: disabled.
	AdminTLS CertificateFiles

	// ProxyProtocol requires connections from Gateway.TrustedProxies to start with a PROXY
	// header that gives the client's address. Default: false.
	ProxyProtocol bool

	// ProxyIdleTimeout is how long the HTTP and admin listeners keep an idle connection from
	// Gateway.TrustedProxies. Unless it exceeds the proxy's own idle timeout, some requests get 502.
	// Other connections are closed after a minute. Default 2 h.
	ProxyIdleTimeout time.Duration

	// Descriptors is the number of files and sockets the process may have open. It caps
	// Gateway.Limits.Connections. Default: the operating system's limit.
	Descriptors int

	// Demo adds a demo conversation with a simulated agent run, and serves the demo users'
	// tokens to the page. It requires a loopback HTTP address.
	Demo bool

	// ExternalCallout disables the built-in auth callout. Logins then go through nats-server to
	// the callout service named in nats.conf. Default: false.
	ExternalCallout bool

	// Token configures which application tokens are accepted. If there are no Issuers, or a
	// single one without keys, tokens must be signed with the development secret in DataDir.
	Token TokenOptions

	// Directory configures the source that decides which users may see which conversation.
	Directory external.Options

	// Webhooks lists the receivers of the events of runs. Default: none.
	Webhooks []Webhook

	// ExternalNATS takes statuses and run requests from another NATS system. Default: disabled.
	ExternalNATS ExternalNATS

	// DrainTimeout is the timeout for each step of Stop. Default 10 s.
	DrainTimeout time.Duration

	// Options of the components. App sets the fields that wire them together, such as the
	// engine's Keys and StoreDir and every Logger.
	Engine      engine.Options
	Callout     authcallout.Options
	Broadcaster intake.Options
	Edge        edge.Options
	Fanout      fanout.Options
	Gateway     gateway.Options
	Presence    presence.Options
	Marks       checkpoint.Options
	Storage     watchdog.Options
	Runs        runs.Options

	// RemovalsMaxAge is how long deletions and removals are remembered, but at least as long as statuses and
	// runs are kept. Default: DefaultRemovalsMaxAge.
	RemovalsMaxAge time.Duration

	// Publisher configures the result of App.Publisher. Its HTTPClient is ignored.
	Publisher broadcaster.PublisherOptions

	// Logger receives log output for operators. Default: discard.
	Logger *slog.Logger
}

// applyNoPorts disables the listeners that have no address. HTTP stays empty for that.
func (o *Options) applyNoPorts() error {
	o.Metrics = cmp.Or(o.Metrics, MetricsNone)
	o.AdminHTTP = cmp.Or(o.AdminHTTP, AdminNone)
	o.Engine.NoListener = o.Engine.Listen == ""
	switch {
	case o.HTTP == "" && (o.TLS.Enabled() || o.ProxyProtocol):
		return errors.New("TLS and ProxyProtocol need the HTTP listener: set HTTP, or configure your own server instead")
	case o.Demo && (o.HTTP == "" || o.Engine.NoListener):
		return errors.New("the demo needs ports: set HTTP and Engine.Listen, or remove NoPorts")
	}
	return nil
}
