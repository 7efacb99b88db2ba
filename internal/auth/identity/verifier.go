package identity

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/jwk"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Identity describes the user of a verified token.
type Identity struct {
	User status.UserID
	// Expires is the token's exp plus the leeway.
	Expires time.Time
	// TokenID is the jti claim and Issued the iat claim; they are zero if absent. An id longer
	// than 256 bytes is ignored.
	TokenID string
	Issued  time.Time
	// Conversations is empty unless the directory has the kind token.
	Conversations credential.Conversations
}

// Verifier verifies JSON Web Tokens (RFC 7519). Safe for concurrent use.
type Verifier struct {
	issuers       []*issuer
	defaultIssuer *issuer  // the only issuer, if it has no name
	claims        []string // claim names used by any issuer
	cache         *tokenCache

	tasks lifecycle.Group
}

// New reads the configured key files and returns a Verifier that is not yet started. Errors
// name the file but never include its contents.
func New(opts Options) (*Verifier, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	opts = opts.withDefaults()
	v := &Verifier{cache: newTokenCache(opts.CacheBytes)}
	for _, o := range opts.Issuers {
		is, err := newIssuer(o, opts)
		if err != nil {
			return nil, err
		}
		v.issuers = append(v.issuers, is)
		v.addClaims(is.rules.names()...)
		if o.Name == "" {
			v.defaultIssuer = is
		}
	}
	return v, nil
}

func (v *Verifier) addClaims(names ...string) {
	v.claims = slices.Compact(slices.Sorted(slices.Values(append(v.claims, names...))))
}

// Start starts watching key files and fetching key sets. It does not wait for the first fetch;
// until then, verification may fail with a transient error.
func (v *Verifier) Start() {
	v.tasks = lifecycle.Group{} // a Stop before Start has no effect
	ctx := v.tasks.Context()
	for _, is := range v.issuers {
		if len(is.files) > 0 {
			v.tasks.Go(func() { is.watch(ctx) })
		}
		if is.remote != nil {
			v.tasks.Go(func() { is.remote.run(ctx) })
		}
	}
}

// Stop stops the background goroutines. It is safe to call twice, or without Start.
func (v *Verifier) Stop(context.Context) error {
	v.tasks.Stop()
	return nil
}

// Verify returns the token's identity. A *TokenError means that the token is invalid. Any other
// error is transient: the keys are unavailable or ctx is done.
//
// The signature is checked first. Before that, only the header is used, plus the iss claim if
// there are several issuers.
func (v *Verifier) Verify(ctx context.Context, token string) (Identity, error) {
	token = strings.TrimRight(token, "\r\n") // files and HTTP responses often end with a newline
	switch {
	case token == "":
		return Identity{}, ErrEmpty
	case len(token) > MaxTokenBytes:
		return Identity{}, ErrTooLong
	}
	hash := sha256.Sum256([]byte(token))
	if ident, ok := v.cache.get(hash, time.Now()); ok {
		return ident, nil
	}
	t, tokenErr := parseJWS(token)
	if tokenErr != nil {
		return Identity{}, tokenErr
	}
	is := v.defaultIssuer
	claims := map[string]json.RawMessage(nil)
	if is == nil {
		if is, claims = v.issuerOf(t); is == nil {
			return Identity{}, ErrUnknownIssuer
		}
	}
	key, err := is.verifySignature(ctx, t)
	if err != nil {
		return Identity{}, err
	}
	ident, tokenErr := is.identify(t, claims, time.Now())
	if tokenErr != nil {
		noteRejectedUser(ctx, ident.User)
		return Identity{}, tokenErr
	}
	v.cache.put(hash, cacheEntry{ident, key})
	return ident, nil
}

// issuerOf returns the issuer that the token names, or nil if it is unknown. The returned
// claims are not verified yet.
func (v *Verifier) issuerOf(t jws) (*issuer, map[string]json.RawMessage) {
	claims, tokenErr := readObject(t.payload, v.claims)
	if tokenErr != nil {
		return nil, nil
	}
	name, _ := strictjson.Text(claims["iss"])
	i := slices.IndexFunc(v.issuers, func(is *issuer) bool { return is.name == name })
	if i < 0 {
		return nil, nil
	}
	return v.issuers[i], claims
}

// issuer is a configured issuer with its keys.
type issuer struct {
	name       string
	algorithms []jwk.Algorithm
	rules      claimRules
	static     *keySource
	files      []*fileSource
	remote     *remoteSource // nil without a JWKS
	sources    []*keySource
}

func newIssuer(o Issuer, opts Options) (*issuer, error) {
	is := &issuer{
		name: o.Name, algorithms: slices.Clone(o.Algorithms), static: &keySource{},
		rules: claimRules{
			audiences: o.audiences(), audienceClaim: o.AudienceClaim, userClaim: o.UserClaim, allowNumericUser: o.UserClaimNumbers,
			leeway: opts.Leeway, maxClockAhead: cmp.Or(opts.Leeway, DefaultFutureLeeway),
		},
	}
	is.sources = []*keySource{is.static}
	if len(o.Secret) > 0 {
		all, err := inlineKeys(o.Secret, o.Algorithms)
		if err != nil {
			return nil, err
		}
		is.static.replace(all)
	}
	for _, path := range o.SecretFiles {
		if err := is.addFile(path, ReadSecret, opts); err != nil {
			return nil, err
		}
	}
	if o.PublicKeyFile != "" {
		if err := is.addFile(o.PublicKeyFile, ReadPublicKeys, opts); err != nil {
			return nil, err
		}
	}
	if o.JWKS.IsSet() {
		is.remote = newRemoteSource(o, opts.Logger)
		is.sources = append(is.sources, &is.remote.keySource)
	}
	return is, nil
}

// maxKeysPerToken limits the signature checks for one token, because a forged token can omit
// kid to match every key.
const maxKeysPerToken = 16

// verifySignature returns the key that signed the token. The token's header can only choose
// among the configured algorithms and keys.
func (is *issuer) verifySignature(ctx context.Context, t jws) (*activeKey, error) {
	a := jwk.Canonical(jwk.Algorithm(t.algorithm))
	if !slices.ContainsFunc(is.algorithms, func(allowed jwk.Algorithm) bool { return jwk.Canonical(allowed) == a }) {
		return nil, ErrWrongAlgorithm
	}
	// A fetch may end at any moment, so whether a failure is final is decided before each lookup.
	isFinal := is.remote == nil || a.Symmetric() || is.remote.hasKey(t.kid)
	key, tokenErr := is.findSigningKey(a, t)
	if tokenErr == nil {
		return key, nil
	}
	if isFinal {
		return nil, tokenErr
	}
	conclusive, fetchErr := is.remote.awaitFetch(ctx)
	isFinal = conclusive || is.remote.hasKey(t.kid)
	key, tokenErr = is.findSigningKey(a, t)
	switch {
	case tokenErr == nil:
		return key, nil
	case isFinal:
		return nil, tokenErr
	}
	return nil, cmp.Or(fetchErr, errNotYetKnown)
}

// findSigningKey returns the currently loaded key that signed the token.
func (is *issuer) findSigningKey(a jwk.Algorithm, t jws) (*activeKey, *TokenError) {
	tokenErr := ErrWrongSignature
	tries := 0
	for _, from := range is.sources {
		for _, k := range from.keys() {
			switch {
			case k.ID() != "" && t.kid != "" && k.ID() != t.kid:
			case !k.Supports(a):
				if k.ID() != "" && k.ID() == t.kid {
					tokenErr = ErrWrongAlgorithm
				}
			case tries == maxKeysPerToken:
				return nil, tokenErr
			case k.Verify(a, t.signingInput, t.signature):
				return k, nil
			default:
				tries++
			}
		}
	}
	return nil, tokenErr
}

// identify validates the token's type and claims after its signature was verified. claims is
// nil if they have not been parsed yet.
func (is *issuer) identify(t jws, claims map[string]json.RawMessage, now time.Time) (Identity, *TokenError) {
	if tokenErr := t.checkType(); tokenErr != nil {
		return Identity{}, tokenErr
	}
	if claims == nil {
		var tokenErr *TokenError
		if claims, tokenErr = readObject(t.payload, is.rules.names()); tokenErr != nil {
			return Identity{}, tokenErr
		}
	}
	return is.rules.identify(claims, now)
}
