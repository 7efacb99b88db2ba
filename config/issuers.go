package config

import (
	"errors"
	"time"

	"github.com/statuswire/statuswire/app"
	"github.com/statuswire/statuswire/internal/auth/identity"
	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
)

// issuerSettings are the keys of one block of token.issuers. They set the first of the
// options' issuers.
func issuerSettings() []setting {
	const block = "token.issuers."
	type o = app.Options
	jwks := func(o *o) *identity.JWKS { return &o.Token.Issuers[0].JWKS }
	return []setting{
		{block + "issuer", text(func(o *o) *string { return &o.Token.Issuers[0].Name })},
		{block + "audience", audience(block+"audience", func(o *o) *identity.Issuer { return &o.Token.Issuers[0] })},
		{block + "audience_claim", text(func(o *o) *string { return &o.Token.Issuers[0].AudienceClaim })},
		{block + "algorithms", list(block+"algorithms", string(jwk.RS256),
			func(s string) (jwk.Algorithm, error) { return jwk.Algorithm(s), nil },
			func(o *o, all []jwk.Algorithm) { o.Token.Issuers[0].Algorithms = all })},
		{block + "secret_files", list(block+"secret_files", "new.secret",
			readPath,
			func(o *o, all []string) { o.Token.Issuers[0].SecretFiles = all })},
		{block + "public_key_file", text(func(o *o) *string { return &o.Token.Issuers[0].PublicKeyFile })},
		{block + "jwks_url", text(func(o *o) *string { return &jwks(o).URL })},
		{block + "discovery", yesNo(func(o *o) *bool { return &jwks(o).Discovery })},
		{block + "plain_http", yesNo(func(o *o) *bool { return &jwks(o).PlainHTTP })},
		{block + "ca_file", text(func(o *o) *string { return &jwks(o).CAFile })},
		{block + "jwks_refresh", duration(identity.MinRefresh, identity.MaxRefresh, func(o *o) *time.Duration { return &jwks(o).Refresh })},
		{block + "jwks_cooldown", duration(identity.MinCooldown, identity.MaxCooldown, func(o *o) *time.Duration { return &jwks(o).Cooldown })},
		{block + "jwks_max_stale", duration(identity.MinMaxStale, identity.MaxMaxStale, func(o *o) *time.Duration { return &jwks(o).MaxStale })},
		{block + "user_claim", text(func(o *o) *string { return &o.Token.Issuers[0].UserClaim })},
		{block + "user_claim_numbers", yesNo(func(o *o) *bool { return &o.Token.Issuers[0].UserClaimNumbers })},
	}
}

// audience is one text or a list. An empty text is not checked; an empty list is an
// error, because it reads as if no audience were accepted.
func audience(key string, of func(*app.Options) *identity.Issuer) kind {
	several := list(key, "statuswire", func(s string) (string, error) {
		if s == "" {
			return "", errors.New(key + " contains an empty string")
		}
		return s, nil
	}, func(o *app.Options, all []string) { of(o).Audiences = all })
	one := text(func(o *app.Options) *string { return &of(o).Audience })
	return kind{want: `text, or a list like ["web", "mobile"]`, set: func(o *app.Options, v value) error {
		switch items, isList := v.data.([]any); {
		case v.data == "":
			return nil
		case !isList:
			return one.set(o, v)
		case len(items) == 0:
			return errWant
		}
		return several.set(o, v)
	}}
}

func readPath(s string) (string, error) {
	if s == "" {
		return "", errors.New("token.issuers.secret_files contains an empty string: each entry must be a file path")
	}
	return s, nil
}

// issuers is a list of blocks.
func issuers() kind {
	return kind{want: `a list of blocks like [{ issuer: "https://id.example.com", algorithms: ["RS256"], jwks_url: "https://…" }]`, set: func(o *app.Options, v value) error {
		items, ok := v.data.([]any)
		if !ok {
			return errWant
		}
		var all []identity.Issuer
		var wrong problems
		for _, item := range items {
			is, found := issuer(unwrap(item, v.place))
			all, wrong = append(all, is), append(wrong, found...)
		}
		if len(all) == 0 || len(wrong) > 0 {
			return wrong.err()
		}
		o.Token.Issuers = all
		return (identity.Options{Issuers: all}).Validate()
	}}
}

// issuer reads one block, and the files that it names.
func issuer(v value) (identity.Issuer, problems) {
	m, ok := v.data.(map[string]any)
	if !ok {
		var wrong problems
		wrong.add(v.place, "token.issuers contains %v: each entry must be a block: { issuer: … }", v)
		return identity.Issuer{}, wrong
	}
	scratch := app.Options{Token: identity.Options{Issuers: make([]identity.Issuer, 1)}}
	p := parserOf(&scratch, issuerSettings())
	p.block("token.issuers.", m, v.place)
	is := &scratch.Token.Issuers[0]
	if len(p.wrong) > 0 {
		return *is, p.wrong
	}
	if is.Name == "" {
		p.wrong.add(v.place, "token.issuers contains a block without issuer: set it to the iss claim of its tokens")
		return *is, p.wrong
	}
	if err := is.Validate(); err != nil {
		p.wrong.add(v.place, "token.issuers: %v", err)
		return *is, p.wrong
	}
	p.issuerFiles(is)
	return *is, p.wrong
}

// issuerFiles reads the files that the block names, to say what is wrong with them.
func (p *parser) issuerFiles(is *identity.Issuer) {
	try := func(key string, path *string, read func(path string) error) {
		if *path == "" {
			return
		}
		at := p.seen["token.issuers."+key].place
		*path = beside(at.file, *path)
		if err := read(*path); err != nil {
			p.wrong.add(at, "token.issuers.%s has %q: %v", key, *path, err)
		}
	}
	for i := range is.SecretFiles {
		try("secret_files", &is.SecretFiles[i], func(path string) error {
			_, err := identity.ReadSecret(path, is.Algorithms)
			return err
		})
	}
	try("public_key_file", &is.PublicKeyFile, func(path string) error {
		_, err := identity.ReadPublicKeys(path, is.Algorithms)
		return err
	})
	try("ca_file", &is.JWKS.CAFile, func(path string) error {
		_, err := httpclient.ReadCA(path)
		return err
	})
}
