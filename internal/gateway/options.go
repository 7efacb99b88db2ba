package gateway

import (
	"errors"
	"log/slog"
	"net/netip"
	"time"

	"github.com/statuswire/statuswire/internal/auth/access"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/transport/clientconn"
	"github.com/statuswire/statuswire/internal/transport/natsws"
	"github.com/statuswire/statuswire/internal/transport/sse"
)

// MaxLineBytes is the upper limit for Options.MaxControlLineBytes. Each socket can make the
// server buffer that much before it logs in.
const MaxLineBytes = 64 << 10

// defaultLineBytes fits a 16 KiB token and the rest of CONNECT.
const defaultLineBytes = maxDefaultTokenBytes + plainLineBytes

const maxDefaultTokenBytes, plainLineBytes = 16 << 10, 4 << 10

// Options are the gateway's settings. The zero value of a field means its default.
type Options struct {
	// Node is the node name used in session ids. Default: ids are plain numbers.
	Node string

	// AllowedOrigins lists the web origins, other than the gateway's own, that may connect:
	// "https://app.example.com", or "https://*.example.com" for all subdomains. Other origins
	// get HTTP 403. Default: same origin only. "*" allows every web page, and "null" allows
	// sandboxed pages and local files; neither can be combined with TokenCookie.
	AllowedOrigins []string

	// KeepLinks keeps each socket's callout connection open for the socket's lifetime, so that
	// it appears in nats-server's connection reports and can be kicked there. It costs one
	// connection and one callout per socket. Default: false.
	KeepLinks bool

	// TokenCookie names an HttpOnly cookie that may carry the token. Only read
	// when CONNECT has none. Default: "", no cookie is read.
	TokenCookie string

	// Compression accepts permessage-deflate (RFC 7692) from WebSocket clients that
	// offer it. Default: false.
	Compression bool

	// Phoenix is the transport for Phoenix Channels clients. Default: disabled.
	Phoenix PhoenixOptions

	// TrustedProxies lists the proxies whose X-Forwarded-For header is trusted. Default: none.
	TrustedProxies []netip.Prefix

	// Limits holds the limits per connection, user and address. A grant may override those per
	// connection and per user.
	Limits limit.Options

	// SpareConnections is the number of HTTP connections accepted beyond Limits.Connections in
	// order to send them an error. Default 64.
	SpareConnections int

	// MaxControlLineBytes limits the length of a protocol line, including CONNECT with its
	// token. It also limits tokens sent in other ways. Default 20 KiB. Values above
	// MaxLineBytes are capped.
	MaxControlLineBytes int

	// MaxPayloadBytes limits the payload that a client may publish. A grant may lower it.
	// Default 65536.
	MaxPayloadBytes int

	// MaxQueueBytes limits the data queued for a slow client. A client that would exceed it is
	// disconnected. Default 1 MiB.
	MaxQueueBytes int

	// MaxRequests limits the pending requests per client. Default 64.
	MaxRequests int

	// MaxLatest limits the number of conversations in a latest feed. Default 200.
	MaxLatest int

	// RequestTimeout is how long to wait for the reply to a request. Default 30 s.
	RequestTimeout time.Duration

	// ConnectTimeout is the time allowed from the upgrade to a complete CONNECT, and for
	// reading an HTTP request's headers. Default 5 s.
	ConnectTimeout time.Duration

	// VerdictTimeout is the timeout for an authorization decision by the server and the
	// callout. Default 4 s, which is above the server's own 2 s auth timeout.
	VerdictTimeout time.Duration

	// LoginTimeout is the overall timeout for a login, join or renewal, including time spent
	// queued under load. Default 15 s.
	LoginTimeout time.Duration

	// MaxVerdicts limits the concurrent authorization requests; further logins are queued.
	// Without it, an overloaded callout would make every login time out. Default 64.
	MaxVerdicts int

	// Idle limits the grants that stay cached without a socket.
	Idle access.IdleOptions

	// PingInterval is how often an idle client gets a WebSocket ping. Default 25 s.
	PingInterval time.Duration

	// PongTimeout is how long to wait for any data after a ping before closing the socket as
	// dead. Default 10 s.
	PongTimeout time.Duration

	// SettleTimeout is how long a subscription that has lost access may keep receiving the
	// statuses stored before the loss. Default 250 ms.
	SettleTimeout time.Duration

	// ReceiptInterval is how often a resumable client gets a PING to acknowledge deliveries. An
	// extra PING is sent when a subscription has caught up. Default 1 s.
	ReceiptInterval time.Duration

	// CloseSpread is the period over which Stop spreads its closes, so that clients do not all
	// reconnect at once. Default 2 s.
	CloseSpread time.Duration

	// Logger receives log output for operators. Tokens are never logged. Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the default options.
func DefaultOptions() Options {
	return Options{
		Limits:              limit.DefaultOptions(),
		MaxControlLineBytes: defaultLineBytes,
		MaxPayloadBytes:     64 << 10,
		MaxQueueBytes:       1 << 20,
		Phoenix:             PhoenixOptions{Path: DefaultPhoenixPath},
		MaxRequests:         64,
		MaxLatest:           200,
		RequestTimeout:      30 * time.Second,
		ConnectTimeout:      5 * time.Second,
		VerdictTimeout:      4 * time.Second,
		LoginTimeout:        15 * time.Second,
		MaxVerdicts:         64,
		Idle:                access.IdleOptions{}.WithDefaults(),
		PingInterval:        25 * time.Second,
		PongTimeout:         10 * time.Second,
		SettleTimeout:       250 * time.Millisecond,
		ReceiptInterval:     time.Second,
		CloseSpread:         2 * time.Second,
		Logger:              slog.New(slog.DiscardHandler),
	}
}

// MinQueueBytes returns the smallest valid MaxQueueBytes for the other options: one payload and
// its control line. The default line's allowance for a token is excluded, because tokens are
// never sent to clients.
func (o Options) MinQueueBytes() int {
	o = o.withDefaults()
	if o.MaxControlLineBytes == defaultLineBytes {
		return o.MaxPayloadBytes + plainLineBytes
	}
	return o.MaxPayloadBytes + o.MaxControlLineBytes
}

// withDefaults fills the zero fields.
func (o Options) withDefaults() Options {
	o = options.Fill(o, DefaultOptions())
	o.MaxControlLineBytes = min(o.MaxControlLineBytes, MaxLineBytes)
	return o
}

func (o Options) accessOptions() access.Options {
	return access.Options{
		KeepCalloutConns:       o.KeepLinks,
		MaxTokenBytes:          o.MaxControlLineBytes,
		DecisionTimeout:        o.VerdictTimeout,
		LoginTimeout:           o.LoginTimeout,
		MaxConcurrentDecisions: o.MaxVerdicts,
		GrantChanges:           o.Limits.GrantChanges,
		Idle:                   o.Idle,
		Logger:                 o.Logger,
	}
}

func (o Options) sessionOptions() clientconn.Options {
	return clientconn.Options{
		Node:          o.Node,
		Limits:        o.Limits,
		MaxQueueBytes: o.MaxQueueBytes,
		WriteTimeout:  o.PingInterval + o.PongTimeout,
		MaxRequests:   o.MaxRequests,
		MaxLatest:     o.MaxLatest,
		SettleTimeout: o.SettleTimeout,
		AckInterval:   o.ReceiptInterval,
		CloseSpread:   o.CloseSpread,
		Logger:        o.Logger,
	}
}

func (o Options) socketOptions() natsws.Options {
	return natsws.Options{
		MaxControlLineBytes: o.MaxControlLineBytes,
		MaxPayloadBytes:     o.MaxPayloadBytes,
		Operations:          o.Limits.Operations,
		Frames:              o.Limits.Frames,
		ConnectTimeout:      o.ConnectTimeout,
		PingInterval:        o.PingInterval,
		PongTimeout:         o.PongTimeout,
		Logger:              o.Logger,
	}
}

func (o Options) streamOptions() sse.Options {
	return sse.Options{PingInterval: o.PingInterval, PongTimeout: o.PongTimeout, Logger: o.Logger}
}

// Validate reports every setting that is out of its range.
func (o Options) Validate() error {
	o = o.withDefaults()
	errs := []error{
		o.Limits.Validate(),
		o.validatePhoenix(),
		options.AtLeast("MaxControlLineBytes", o.MaxControlLineBytes, 512),
		options.AtLeast("MaxPayloadBytes", o.MaxPayloadBytes, 1),
		options.AtLeast("MaxQueueBytes", o.MaxQueueBytes, o.MinQueueBytes()),
		options.AtLeast("MaxRequests", o.MaxRequests, 1),
		options.AtLeast("MaxLatest", o.MaxLatest, 1),
		options.AtLeast("RequestTimeout", o.RequestTimeout, time.Millisecond),
		options.AtLeast("ConnectTimeout", o.ConnectTimeout, time.Millisecond),
		options.AtLeast("VerdictTimeout", o.VerdictTimeout, time.Millisecond),
		options.AtLeast("LoginTimeout", o.LoginTimeout, time.Millisecond),
		options.AtLeast("MaxVerdicts", o.MaxVerdicts, 1),
		options.AtLeast("Idle.Grants", o.Idle.Grants, 1),
		options.AtLeast("Idle.Bytes", o.Idle.Bytes, 1),
		options.AtLeast("Idle.PerUser", o.Idle.PerUser, 1),
		options.AtLeast("Idle.BytesPerUser", o.Idle.BytesPerUser, 1),
		options.AtLeast("PingInterval", o.PingInterval, time.Millisecond),
		options.AtLeast("PongTimeout", o.PongTimeout, time.Millisecond),
		options.AtLeast("SettleTimeout", o.SettleTimeout, time.Millisecond),
		options.AtLeast("ReceiptInterval", o.ReceiptInterval, time.Millisecond),
	}
	for _, p := range o.TrustedProxies {
		if !p.IsValid() {
			errs = append(errs, errors.New("TrustedProxies contains an invalid prefix"))
		}
	}
	errs = append(errs, checkOrigins(o.AllowedOrigins, o.TokenCookie))
	return errors.Join(errs...)
}
