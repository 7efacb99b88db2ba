package identity

import (
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/httpclient"
	"github.com/statuswire/statuswire/internal/platform/options"
)

// Limits and defaults.
const (
	// MaxTokenBytes limits how much an unauthenticated client can make the verifier parse. The
	// gateway's own limit may be lower.
	MaxTokenBytes = 64 << 10
	// MaxLeeway is the maximum Options.Leeway. A clock that is off by more should be fixed.
	MaxLeeway = 5 * time.Minute
	// DefaultFutureLeeway is how far nbf and iat may be in the future if Options.Leeway is not
	// set.
	DefaultFutureLeeway = 30 * time.Second
	// MaxIssuers and MaxSecretFiles limit the work of verifying one token.
	MaxIssuers     = 32
	MaxSecretFiles = 8
)

// Valid ranges of the durations in JWKS.
const (
	MinRefresh, MaxRefresh   = 10 * time.Second, 24 * time.Hour
	MinCooldown, MaxCooldown = time.Second, time.Hour
	MinMaxStale, MaxMaxStale = time.Minute, 30 * 24 * time.Hour
)

// Options configures a Verifier.
type Options struct {
	// Issuers lists the issuers whose tokens are accepted. At least one is required.
	Issuers []Issuer
	// Leeway is the tolerated clock skew in both directions, at most MaxLeeway. Default:
	// DefaultFutureLeeway for nbf and iat, none for exp.
	Leeway time.Duration
	// CacheBytes limits the memory of the cache of verified tokens. Default 16 MiB.
	CacheBytes int
	// Logger receives key changes, identified by file or host name. Default: discard.
	Logger *slog.Logger
}

// Issuer configures a trusted token issuer and its keys.
type Issuer struct {
	// Name is the required iss claim. If empty, any iss or none is accepted, and there must be
	// no other issuer.
	Name string
	// Audience must be listed in the aud claim. If there is none, a token must name none either
	// (RFC 7519 section 4.1.3).
	Audience string
	// Audiences lists additional accepted audiences. A token must name Audience or one of
	// these.
	Audiences []string
	// NoAudience states that the issuer's tokens name no audience. An issuer with a JWKS needs it or an
	// audience, because a provider usually signs for several applications.
	NoAudience bool
	// AudienceClaim is the claim that names the audience. Default "aud".
	AudienceClaim string
	// Algorithms lists the allowed signature algorithms; a token's header can only choose among
	// them. At least one is required, except with JWKS.Discovery, where the default is all
	// public-key algorithms.
	Algorithms []jwk.Algorithm

	// Key sources. Each algorithm needs at least one.

	// Secret is a shared secret, at least as long as the hash of each HS algorithm.
	Secret []byte
	// SecretFiles each contain a shared secret, any of which is accepted. Trailing white space
	// is ignored.
	SecretFiles []string
	// PublicKeyFile contains PEM public keys, any of which is accepted.
	PublicKeyFile string
	// JWKS is where the issuer publishes its keys.
	JWKS JWKS

	// UserClaim is the claim that holds the user id. Default "sub".
	UserClaim string
	// UserClaimNumbers accepts an integer user claim and uses its digits as the id. By default
	// numbers are rejected.
	UserClaimNumbers bool
}

// JWKS configures the location and caching of a JSON Web Key Set.
type JWKS struct {
	// URL must use https, or http on a loopback address. It may be empty.
	URL string
	// Discovery takes the URL from the issuer's OpenID Connect discovery document instead.
	Discovery bool
	// PlainHTTP allows http on any host, for a provider on a private network.
	PlainHTTP bool
	// CAFile contains the PEM certificates of the CAs trusted for the server. Default: the
	// system roots.
	CAFile string
	// Refresh is how often the set is fetched. Default 15 min.
	Refresh time.Duration
	// Cooldown is the minimum time between fetches, regardless of incoming tokens. Default 10
	// s.
	Cooldown time.Duration
	// MaxStale is how long the last key set stays valid while fetches fail. Default 24 h.
	MaxStale time.Duration
}

// IsSet reports whether there is a key set to fetch.
func (j JWKS) IsSet() bool { return j.URL != "" || j.Discovery }

// SharedSecret returns options that accept HS256 tokens signed with the secret, with any issuer
// or none.
func SharedSecret(secret []byte) Options {
	return Options{Issuers: []Issuer{{Algorithms: []jwk.Algorithm{jwk.HS256}, Secret: secret}}}
}

func (o Options) withDefaults() Options {
	o = options.Fill(o, Options{CacheBytes: 16 << 20, Logger: slog.New(slog.DiscardHandler)})
	o.Issuers = slices.Clone(o.Issuers)
	for i, is := range o.Issuers {
		o.Issuers[i] = is.withDefaults()
	}
	return o
}

// HasKeys reports whether any issuer has a key source.
func (o Options) HasKeys() bool {
	return slices.ContainsFunc(o.Issuers, Issuer.hasKeys)
}

// OrSharedSecret returns o if it has keys. Otherwise it returns options that use the secret, as
// SharedSecret does, and keep the issuer and audience requirements.
func (o Options) OrSharedSecret(secret []byte) Options {
	if o.HasKeys() {
		return o
	}
	shared := SharedSecret(secret).Issuers[0]
	if len(o.Issuers) > 0 {
		shared.Name = o.Issuers[0].Name
		shared.Audience = o.Issuers[0].Audience
		shared.Audiences = o.Issuers[0].Audiences
		shared.AudienceClaim = o.Issuers[0].AudienceClaim
	}
	o.Issuers = []Issuer{shared}
	return o
}

func (is Issuer) hasKeys() bool {
	return len(is.Secret) > 0 || len(is.SecretFiles) > 0 || is.PublicKeyFile != "" || is.JWKS.IsSet()
}

func (is Issuer) audiences() []string {
	return slices.DeleteFunc(append([]string{is.Audience}, is.Audiences...), func(a string) bool { return a == "" })
}

func (is Issuer) withDefaults() Issuer {
	is = options.Fill(is, Issuer{UserClaim: "sub", AudienceClaim: "aud"})
	if is.JWKS.Discovery && len(is.Algorithms) == 0 {
		is.Algorithms = slices.DeleteFunc(jwk.Algorithms(), jwk.Algorithm.Symmetric)
	}
	is.JWKS = is.JWKS.withDefaults()
	return is
}

func (j JWKS) withDefaults() JWKS {
	return options.Fill(j, JWKS{Refresh: 15 * time.Minute, Cooldown: 10 * time.Second, MaxStale: 24 * time.Hour})
}

// Validate reports the first invalid option. It reads no files and never quotes a secret.
func (o Options) Validate() error {
	switch {
	case len(o.Issuers) == 0:
		return errors.New("no token issuer is configured, so nobody could log in")
	case len(o.Issuers) > MaxIssuers:
		return fmt.Errorf("%d issuers: at most %d are allowed", len(o.Issuers), MaxIssuers)
	case o.Leeway < 0 || o.Leeway > MaxLeeway:
		return fmt.Errorf("leeway %v is out of range: use 0s to %v", o.Leeway, MaxLeeway)
	case o.CacheBytes < 0:
		return fmt.Errorf("cache size of %d bytes is too small: increase it, or use 0 for the default", o.CacheBytes)
	}
	names := map[string]bool{}
	for _, is := range o.Issuers {
		switch {
		case is.Name == "" && len(o.Issuers) > 1:
			return errors.New("an issuer has no name: each needs one when there are several")
		case names[is.Name]:
			return fmt.Errorf("issuer %q is listed twice: merge its keys and algorithms into one entry", is.Name)
		}
		names[is.Name] = true
		if err := is.Validate(); err != nil {
			return err
		}
	}
	return nil
}

// Validate reports the issuer's first invalid setting. It reads no files and never quotes a
// secret.
func (is Issuer) Validate() error {
	if is.AudienceClaim != "" && len(is.audiences()) == 0 {
		return fmt.Errorf("issuer %q has an audience_claim and no audience: set the audience that the claim must name", is.Name)
	}
	if is.NoAudience && len(is.audiences()) > 0 {
		return fmt.Errorf("issuer %q has an audience and no_audience: remove one of them", is.Name)
	}
	is = is.withDefaults()
	symmetric := len(is.Secret) > 0 || len(is.SecretFiles) > 0
	public := is.PublicKeyFile != "" || is.JWKS.IsSet()
	if len(is.Algorithms) == 0 {
		return fmt.Errorf("issuer %q has no algorithms: list those it signs with, from %v", is.Name, jwk.Algorithms())
	}
	var secrets, keys bool
	for i, a := range is.Algorithms {
		switch {
		case !a.Known():
			return fmt.Errorf("issuer %q has the unsupported algorithm %q: use one of %v", is.Name, string(a), jwk.Algorithms())
		case slices.Contains(is.Algorithms[:i], a):
			return fmt.Errorf("issuer %q has the algorithm %s twice", is.Name, a)
		case a.Symmetric() && !symmetric:
			return fmt.Errorf("issuer %q has the algorithm %s and no secret: set secret_files", is.Name, a)
		case !a.Symmetric() && !public:
			return fmt.Errorf("issuer %q has the algorithm %s and no public key: set jwks_url or public_key_file, or discovery: true", is.Name, a)
		}
		secrets = secrets || a.Symmetric()
		keys = keys || !a.Symmetric()
	}
	switch {
	case symmetric && !secrets:
		return fmt.Errorf("issuer %q has a secret but no HMAC algorithm: add HS256, or remove the secret", is.Name)
	case public && !keys:
		return fmt.Errorf("issuer %q has a public key but no public-key algorithm: add the key's algorithm, or remove the key", is.Name)
	case len(is.SecretFiles) > MaxSecretFiles:
		return fmt.Errorf("issuer %q has %d secret_files: at most %d are allowed", is.Name, len(is.SecretFiles), MaxSecretFiles)
	case slices.Contains([]string{"iss", "aud", "exp", "nbf", "iat", "jti"}, is.UserClaim):
		return fmt.Errorf("issuer %q has the user_claim %q, which is a registered claim with another meaning", is.Name, is.UserClaim)
	case slices.Contains([]string{"iss", "exp", "nbf", "iat", "jti"}, is.AudienceClaim):
		return fmt.Errorf("issuer %q has the audience_claim %q, which is a registered claim with another meaning", is.Name, is.AudienceClaim)
	case slices.Contains(is.Audiences, ""):
		return fmt.Errorf("issuer %q has an empty audience in its list", is.Name)
	case is.JWKS.IsSet():
	case is.JWKS.CAFile != "":
		return fmt.Errorf("issuer %q has a ca_file but no jwks_url to use it for", is.Name)
	case is.JWKS.PlainHTTP:
		return fmt.Errorf("issuer %q has plain_http, which applies only to jwks_url or discovery", is.Name)
	default:
		return nil
	}
	err := is.JWKS.Validate()
	if err == nil && is.JWKS.Discovery {
		err = is.checkDiscovery()
	}
	if err != nil {
		return fmt.Errorf("issuer %q: %w", is.Name, err)
	}
	if len(is.audiences()) == 0 && !is.NoAudience {
		return fmt.Errorf("issuer %q has no audience, so a token for another application could log in: "+
			"set audience to the aud claim of your tokens, or no_audience: true if they have none", is.Name)
	}
	return nil
}

// checkURL validates an address for fetching keys. name identifies it in errors.
func (j JWKS) checkURL(name, address, example string) (*url.URL, error) {
	u, err := url.Parse(address)
	switch {
	case err != nil || u.Host == "" || !httpclient.HasWebScheme(u):
		return nil, fmt.Errorf("%s is not a URL like %q", name, example) // err would quote the URL
	case u.User != nil:
		return nil, fmt.Errorf("%s contains a user or a password: remove them, a key set is public", name)
	case u.Scheme == "http" && !httpclient.IsLocal(u) && !j.PlainHTTP:
		return nil, fmt.Errorf("%s uses http, so anyone on the network path could substitute their own keys: use https, or set plain_http: true on a private network", name)
	}
	return u, nil
}

const exampleSetURL = "https://id.example.com/.well-known/jwks.json"

// Validate reports the first invalid setting of a configured JWKS.
func (j JWKS) Validate() error {
	if j.Discovery && j.URL != "" {
		return errors.New("both jwks_url and discovery are set: remove one of them")
	}
	if _, err := j.checkURL("jwks_url", j.URL, exampleSetURL); err != nil && !j.Discovery {
		return err
	}
	j = j.withDefaults()
	for _, d := range []struct {
		name                string
		value, lower, upper time.Duration
	}{
		{"jwks_refresh", j.Refresh, MinRefresh, MaxRefresh},
		{"jwks_cooldown", j.Cooldown, MinCooldown, MaxCooldown},
		{"jwks_max_stale", j.MaxStale, MinMaxStale, MaxMaxStale},
	} {
		if d.value < d.lower || d.value > d.upper {
			return fmt.Errorf("%s %v is out of range: use %v to %v", d.name, d.value, d.lower, d.upper)
		}
	}
	return nil
}
