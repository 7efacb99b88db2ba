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

// MaxLineBytes is the most that Options.MaxControlLineBytes may be: before it has
// logged in, each socket may have the server hold so much.
const MaxLineBytes = 64 << 10

// defaultLineBytes has room for a token of 16 KiB and the rest of CONNECT.
const defaultLineBytes = maxDefaultTokenBytes + plainLineBytes

const maxDefaultTokenBytes, plainLineBytes = 16 << 10, 4 << 10

// Options are the gateway's settings. The zero value of a field means its default.
type Options struct {
	// Node names this node in the ids of sessions. Default: they are numbers.
	Node string

	// AllowedOrigins are the web origins besides the gateway's own that may open
	// a socket: "https://app.example.com", or "https://*.example.com" for every
	// host below example.com. A browser of any other origin is refused with
	// HTTP 403. Default: none, same origin only. "*" is every page on the web, "null"
	// sandboxed pages and local files: not together with TokenCookie.
	AllowedOrigins []string

	// KeepLinks keeps the link of each socket for the socket's life, so that the
	// server's connection reports show it and a kick ends it. Costs a link and
	// a callout for each socket. Default: false.
	KeepLinks bool

	// TokenCookie names an HttpOnly cookie that may carry the token. Only read
	// when CONNECT has none. Default: "", no cookie is read.
	TokenCookie string

	// Compression accepts permessage-deflate (RFC 7692) from WebSocket clients that
	// offer it. Default: false.
	Compression bool

	// Phoenix is the transport for Phoenix Channels clients. Default: disabled.
	Phoenix PhoenixOptions

	// TrustedProxies are the proxies in front: from these only is X-Forwarded-For
	// believed. Default: none.
	TrustedProxies []netip.Prefix

	// Limits bound what a connection, a user and an address may hold and do. What
	// is per connection or per user a grant may say otherwise.
	Limits limit.Options

	// SpareConnections is how many HTTP connections more than Limits.Connections are
	// taken, to be told so. Default 64.
	SpareConnections int

	// MaxControlLineBytes bounds an operation's line, CONNECT with its token included,
	// and a token that comes by another way. Default 20 KiB. A value above MaxLineBytes
	// counts as MaxLineBytes.
	MaxControlLineBytes int

	// MaxPayloadBytes bounds what a browser may publish at once; a grant may
	// lower it. Default 65536.
	MaxPayloadBytes int

	// MaxQueueBytes bounds what waits for a browser that reads too slowly; one
	// that would exceed it is closed. Default 1 MiB.
	MaxQueueBytes int

	// MaxRequests bounds a browser's requests that wait for an answer. Default 64.
	MaxRequests int

	// MaxLatest bounds the conversations in a latest feed. Default 200.
	MaxLatest int

	// RequestTimeout is how long the answer to a request is waited for. Default 30 s.
	RequestTimeout time.Duration

	// ConnectTimeout is how long a socket may take from the upgrade to a whole
	// CONNECT, and an HTTP request to its whole head. Default 5 s.
	ConnectTimeout time.Duration

	// VerdictTimeout is how long the server and the callout may take for a
	// verdict. It is above the server's own auth timeout of 2 s. Default 4 s.
	VerdictTimeout time.Duration

	// LoginTimeout is how long a login, a join or a renewal may take in all,
	// with the wait for its turn when many come at once. Default 15 s.
	LoginTimeout time.Duration

	// MaxVerdicts bounds the verdicts that are waited for at the same time; further
	// logins wait for their turn. A callout that is asked more than it can
	// answer answers nobody in time. Default 64.
	MaxVerdicts int

	// MaxLinks applies while MaxVerdicts is zero or its default.
	//
	// Deprecated: Use MaxVerdicts.
	MaxLinks int

	// Idle bounds the grants that are kept without a socket.
	Idle access.IdleOptions

	// PingInterval is how often an idle browser gets a WebSocket ping. Default 25 s.
	PingInterval time.Duration

	// PongTimeout is how long a browser may take to answer a ping, or anything
	// at all, before its socket is closed as dead. Default 10 s.
	PongTimeout time.Duration

	// SettleTimeout is how long a subscription whose access has ended may take to get
	// what was stored before; then it ends in any case. Default 250 ms.
	SettleTimeout time.Duration

	// ReceiptInterval is how often a resumable browser is asked by a PING whether it
	// has what was delivered. A subscription that has caught up is asked out of turn.
	// Default 1 s.
	ReceiptInterval time.Duration

	// CloseSpread is the time over which a stopping gateway spreads its closes,
	// so that not all browsers come back in the same moment. Default 2 s.
	CloseSpread time.Duration

	// Logger takes what an operator should know; tokens never reach it.
	// Default: discard.
	Logger *slog.Logger
}

// DefaultOptions returns the defaults that the fields name.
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
		MaxLinks:            64,
		Idle:                access.IdleOptions{}.WithDefaults(),
		PingInterval:        25 * time.Second,
		PongTimeout:         10 * time.Second,
		SettleTimeout:       250 * time.Millisecond,
		ReceiptInterval:     time.Second,
		CloseSpread:         2 * time.Second,
		Logger:              slog.New(slog.DiscardHandler),
	}
}

// MinQueueBytes is the least MaxQueueBytes for the other options: one payload and its
// line. The default line's room for a token is not counted, because no token is sent back.
func (o Options) MinQueueBytes() int {
	o = o.withDefaults()
	if o.MaxControlLineBytes == defaultLineBytes {
		return o.MaxPayloadBytes + plainLineBytes
	}
	return o.MaxPayloadBytes + o.MaxControlLineBytes
}

// withDefaults fills the zero fields.
func (o Options) withDefaults() Options {
	d := DefaultOptions()
	o.Limits = o.Limits.WithDefaults()
	o = options.Fill(o, d)
	o.MaxControlLineBytes = min(o.MaxControlLineBytes, MaxLineBytes)
	if o.MaxVerdicts == d.MaxVerdicts {
		o.MaxVerdicts = o.MaxLinks
	}
	return o
}

// access are those of package access.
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

// browsers are those of package browser.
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

// sockets are those of package natsocket.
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

// streams are those of package sse.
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
		options.AtLeast("MaxLinks", o.MaxLinks, 1),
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
