package config

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
)

// issuerSettings returns the settings of one token.issuers block. They write to
// Token.Issuers[0].
func issuerSettings() []setting {
	const block = "token.issuers."
	type o = app.Options
	jwks := func(o *o) *identity.JWKS { return &o.Token.Issuers[0].JWKS }
	return []setting{
		{block + "issuer", text(func(o *o) *string { return &o.Token.Issuers[0].Name })},
		{block + "audience", audience(block+"audience", func(o *o) *identity.Issuer { return &o.Token.Issuers[0] })},
		{block + "no_audience", boolean(func(o *o) *bool { return &o.Token.Issuers[0].NoAudience })},
		{block + "audience_claim", text(func(o *o) *string { return &o.Token.Issuers[0].AudienceClaim })},
		{block + "algorithms", list(block+"algorithms", string(jwk.RS256),
			func(s string) (jwk.Algorithm, error) { return jwk.Algorithm(s), nil },
			func(o *o, all []jwk.Algorithm) { o.Token.Issuers[0].Algorithms = all })},
		{block + "secret_files", list(block+"secret_files", "new.secret",
			readPath,
			func(o *o, all []string) { o.Token.Issuers[0].SecretFiles = all })},
		{block + "public_key_file", text(func(o *o) *string { return &o.Token.Issuers[0].PublicKeyFile })},
		{block + "jwks_url", text(func(o *o) *string { return &jwks(o).URL })},
		{block + "discovery", boolean(func(o *o) *bool { return &jwks(o).Discovery })},
		{block + "plain_http", boolean(func(o *o) *bool { return &jwks(o).PlainHTTP })},
		{block + "ca_file", text(func(o *o) *string { return &jwks(o).CAFile })},
		{block + "jwks_refresh", duration(identity.MinRefresh, identity.MaxRefresh, func(o *o) *time.Duration { return &jwks(o).Refresh })},
		{block + "jwks_cooldown", duration(identity.MinCooldown, identity.MaxCooldown, func(o *o) *time.Duration { return &jwks(o).Cooldown })},
		{block + "jwks_max_stale", duration(identity.MinMaxStale, identity.MaxMaxStale, func(o *o) *time.Duration { return &jwks(o).MaxStale })},
		{block + "user_claim", text(func(o *o) *string { return &o.Token.Issuers[0].UserClaim })},
		{block + "user_claim_numbers", boolean(func(o *o) *bool { return &o.Token.Issuers[0].UserClaimNumbers })},
	}
}

// audience accepts a string or a list. An empty string is the default. An empty
// list is an error, because it suggests that no audience is accepted.
func audience(key string, of func(*app.Options) *identity.Issuer) kind {
	several := list(key, "statuswire", func(s string) (string, error) {
		if s == "" {
			return "", errors.New(key + " contains an empty string")
		}
		return s, nil
	}, func(o *app.Options, all []string) { of(o).Audiences = all })
	one := text(func(o *app.Options) *string { return &of(o).Audience })
	return textOrList(`text, or a list like ["web", "mobile"]`, one, several)
}

func readPath(s string) (string, error) {
	if s == "" {
		return "", errors.New("token.issuers.secret_files contains an empty string: each entry must be a file path")
	}
	return s, nil
}

// issuers parses the list of issuer blocks.
func issuers() kind {
	return kind{want: `a list of blocks like [{ issuer: "https://id.example.com", algorithms: ["RS256"], jwks_url: "https://…" }]`, set: func(o *app.Options, v value) error {
		items, ok := v.data.([]any)
		if !ok {
			return errInvalidValue
		}
		var all []identity.Issuer
		var errs problems
		for _, item := range items {
			iss, found := issuer(unwrap(item, v.position))
			all = append(all, iss)
			errs = append(errs, found...)
		}
		if len(all) == 0 || len(errs) > 0 {
			return errs.err()
		}
		o.Token.Issuers = all
		return (identity.Options{Issuers: all}).Validate()
	}}
}

// issuer parses one issuer block and checks the files it refers to.
func issuer(v value) (identity.Issuer, problems) {
	m, ok := v.data.(map[string]any)
	if !ok {
		var errs problems
		errs.add(v.position, "token.issuers contains %v: each entry must be a block: { issuer: … }", v)
		return identity.Issuer{}, errs
	}
	scratch := app.Options{Token: identity.Options{Issuers: make([]identity.Issuer, 1)}}
	p := newParserFor(&scratch, issuerSettings())
	p.block("token.issuers.", m, v.position)
	iss := &scratch.Token.Issuers[0]
	if len(p.errs) > 0 {
		return *iss, p.errs
	}
	if iss.Name == "" {
		p.errs.add(v.position, "token.issuers contains a block without issuer: set it to the iss claim of its tokens")
		return *iss, p.errs
	}
	if err := iss.Validate(); err != nil {
		p.errs.add(v.position, "token.issuers: %v", err)
		return *iss, p.errs
	}
	p.checkIssuerFiles(iss)
	return *iss, p.errs
}

// checkIssuerFiles resolves and reads the issuer's files, to report errors early.
func (p *parser) checkIssuerFiles(iss *identity.Issuer) {
	try := func(key string, path *string, read func(path string) error) {
		if *path == "" {
			return
		}
		at := p.seen["token.issuers."+key].position
		*path = resolvePath(at.file, *path)
		if err := read(*path); err != nil {
			p.errs.add(at, "token.issuers.%s has %q: %v", key, *path, err)
		}
	}
	for i := range iss.SecretFiles {
		try("secret_files", &iss.SecretFiles[i], func(path string) error {
			_, err := identity.ReadSecret(path, iss.Algorithms)
			return err
		})
	}
	try("public_key_file", &iss.PublicKeyFile, func(path string) error {
		_, err := identity.ReadPublicKeys(path, iss.Algorithms)
		return err
	})
	try("ca_file", &iss.JWKS.CAFile, func(path string) error {
		_, err := httpclient.ReadCA(path)
		return err
	})
}
