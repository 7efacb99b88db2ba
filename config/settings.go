package config

import (
	"net/netip"
	"slices"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/platform/limit"
)

// setting is one key of statuswire.conf.
type setting struct {
	key  string // block and name, such as "limits.subscriptions"
	kind kind
}

// settings lists every key of statuswire.conf with its range and the option that it sets. The
// file defaults.conf documents them.
func settings() []setting {
	const kb, mb, gb = 1 << 10, 1 << 20, 1 << 30
	type o = app.Options
	return slices.Concat([]setting{
		{"http", address(func(o *o) *string { return &o.HTTP })},
		{"metrics", listenerAddress(func(o *o) *string { return &o.Metrics })},
		{"admin_http", listenerAddress(func(o *o) *string { return &o.AdminHTTP })},
		{"admin_pprof", boolean(func(o *o) *bool { return &o.AdminPprof })},
		{"trusted_proxies", networks("trusted_proxies", func(o *o) *[]netip.Prefix { return &o.Gateway.TrustedProxies })},
		{"proxy_protocol", boolean(func(o *o) *bool { return &o.ProxyProtocol })},
		{"proxy_idle_timeout", duration(time.Second, 7*day, func(o *o) *time.Duration { return &o.ProxyIdleTimeout })},
		{"allowed_origins", origins("allowed_origins", func(o *o) *[]string { return &o.Gateway.AllowedOrigins })},
		{"cookie", cookieName(func(o *o) *string { return &o.Gateway.TokenCookie })},
		{"compression", boolean(func(o *o) *bool { return &o.Gateway.Compression })},
		{"links", choice("close", "keep", func(o *o) *bool { return &o.Gateway.KeepLinks })},
		{"grant_lifetime", duration(time.Minute, 30*day, func(o *o) *time.Duration { return &o.Callout.GrantLifetime })},
		{"native_websocket", boolean(
			func(o *o) *bool { return &o.Engine.NativeWebSocket },
			func(o *o) *bool { return &o.Callout.NativeWebSocket })},
		{"native_inbox", choice("user", "token", func(o *o) *bool { return &o.Callout.NativeInboxPerToken })},

		{"tls.cert_file", path(func(o *o) *string { return &o.TLS.Cert })},
		{"tls.key_file", path(func(o *o) *string { return &o.TLS.Key })},
		{"tls.hsts", duration(0, 2*365*day, func(o *o) *time.Duration { return &o.TLS.HSTS })},

		{"admin_tls.cert_file", path(func(o *o) *string { return &o.AdminTLS.Cert })},
		{"admin_tls.key_file", path(func(o *o) *string { return &o.AdminTLS.Key })},

		{"phoenix.enabled", boolean(func(o *o) *bool { return &o.Gateway.Phoenix.Enabled })},
		{"phoenix.path", phoenixPath()},
		{"phoenix.query_token", boolean(func(o *o) *bool { return &o.Gateway.Phoenix.QueryToken })},

		{"token.secret", secret()},
		{"token.secret_file", secretFile()},
		{"token.issuer", implicitIssuerText(func(iss *identity.Issuer) *string { return &iss.Name })},
		{"token.audience", audience("token.audience", implicitIssuer)},
		{"token.issuers", issuers()},
		{"token.leeway", duration(0, identity.MaxLeeway, func(o *o) *time.Duration { return &o.Token.Leeway })},
	}, limitSettings(), []setting{
		{"limits.count_wildcards", boolean(
			func(o *o) *bool { return &o.Gateway.Limits.CountWildcards },
			func(o *o) *bool { return &o.Callout.CountWildcards })},
		{"limits.latest", number(1, 1000, func(o *o) *int { return &o.Gateway.MaxLatest })},
		{"limits.dry_run", dryRunLimits("limits.dry_run", func(o *o) *limit.Options { return &o.Gateway.Limits })},
		{"limits.control_line", size(512, mb, func(o *o) *int { return &o.Gateway.MaxControlLineBytes })},
		{"limits.payload", size(kb, mb,
			func(o *o) *int { return &o.Gateway.MaxPayloadBytes },
			func(o *o) *int { return &o.Callout.MaxPayloadBytes })},
		{"limits.queue", size(16*kb, gb, func(o *o) *int { return &o.Gateway.MaxQueueBytes })},
		{"limits.connect_timeout", duration(100*time.Millisecond, 5*time.Minute, func(o *o) *time.Duration { return &o.Gateway.ConnectTimeout })},

		{"keepalive.ping_interval", duration(time.Second, time.Hour, func(o *o) *time.Duration { return &o.Gateway.PingInterval })},
		{"keepalive.pong_timeout", duration(time.Second, time.Hour, func(o *o) *time.Duration { return &o.Gateway.PongTimeout })},

		{"resume.connections", number(1, 10_000_000, func(o *o) *int { return &o.Marks.MaxKeys })},
		{"resume.memory", size(64*kb, 64*gb, func(o *o) *int { return &o.Marks.MaxBytes })},
		{"resume.tail", size(kb, 64*gb, func(o *o) *int { return &o.Fanout.TailBytes })},

		{"retention.max_age", duration(time.Minute, 365*day, func(o *o) *time.Duration { return &o.Engine.Retention.MaxAge })},
		{"retention.max_bytes", size(mb, 1024*1024*gb, func(o *o) *int64 { return &o.Engine.Retention.MaxBytes })},
		{"retention.max_per_subject", number(0, 1_000_000, func(o *o) *int64 { return &o.Engine.Retention.MaxPerSubject })},
		{"retention.removals", duration(time.Minute, 3650*day, func(o *o) *time.Duration { return &o.RemovalsMaxAge })},

		{"sync_before_reply", negated(func(o *o) *bool { return &o.Engine.RepliesBeforeSync })},

		{"runs.open", number(1, 100_000, func(o *o) *int { return &o.Runs.Open })},
		{"runs.queued", number(0, 1_000_000, func(o *o) *int { return &o.Runs.Queued })},
		{"runs.parts", number(1, 4096, func(o *o) *int { return &o.Runs.Parts })},
		{"runs.questions", number(1, 100, func(o *o) *int { return &o.Runs.Questions })},
		{"runs.text", size(kb, 64*mb, func(o *o) *int { return &o.Runs.TextBytes })},
		{"runs.max_age", duration(0, 3650*day, func(o *o) *time.Duration { return &o.Runs.MaxAge })},
		{"runs.storage", size(mb, 1024*gb, func(o *o) *int64 { return &o.Runs.StorageBytes })},

		{"webhooks", receivers()},
	}, externalNATSSettings(), []setting{
		{"callout.external", boolean(func(o *o) *bool { return &o.ExternalCallout })},
		{"callout.workers", number(0, 1024, func(o *o) *int { return &o.Callout.Workers })},
		{"callout.queue", number(1, 1_000_000, func(o *o) *int { return &o.Callout.QueueLength })},

		{"shutdown.drain", duration(100*time.Millisecond, 10*time.Minute, func(o *o) *time.Duration { return &o.DrainTimeout })},
		{"shutdown.close_spread", duration(time.Millisecond, 5*time.Minute, func(o *o) *time.Duration { return &o.Gateway.CloseSpread })},
	}, directorySettings())
}

// limitSettings returns a setting for each limit in internal/platform/limit. Limits that are
// encoded in grants also set the auth callout's options.
func limitSettings() []setting {
	type o = app.Options
	granted := map[limit.Name]field[int]{
		limit.Categories:                func(o *o) *int { return &o.Callout.MaxCategories },
		limit.CategoriesPerConversation: func(o *o) *int { return &o.Callout.MaxCategoriesPerConversation },
		limit.Subscriptions:             func(o *o) *int { return &o.Callout.MaxSubscriptions },
		limit.SubscriptionChanges:       func(o *o) *int { return &o.Callout.ChangesPerMinute },
	}
	var all []setting
	for _, s := range limit.Settings() {
		to := []field[int]{func(o *o) *int { return &o.Gateway.Limits.Rule(s.Name).Value }}
		if f := granted[s.Name]; f != nil {
			to = append(to, f)
		}
		all = append(all, setting{"limits." + string(s.Name), number(int64(s.Min), int64(s.Max), to...)})
	}
	return all
}

const day = 24 * time.Hour
