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
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/status"
)

// Identity is who a token speaks for.
type Identity struct {
	User status.UserID
	// Expires is when the token stops to be accepted: its exp and the leeway.
	Expires time.Time
	// TokenID is its claim jti, Issued its iat: "" and zero where it has none. An id of
	// more than 256 bytes is left out.
	TokenID string
	Issued  time.Time
}

// Verifier verifies JSON Web Tokens (RFC 7519). Safe for concurrent use.
type Verifier struct {
	issuers       []*issuer
	defaultIssuer *issuer  // the only one, if it has no name
	claims        []string // the names that any issuer reads
	cache         *tokenCache

	tasks lifecycle.Group
}

// New reads the files that the options name, and starts nothing. An error names the
// file, and holds nothing of what is in it.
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
		v.claims = slices.Compact(slices.Sorted(slices.Values(append(v.claims, is.rules.names()...))))
		if o.Name == "" {
			v.defaultIssuer = is
		}
	}
	return v, nil
}

// Start begins to look whether files change and to fetch key sets. It waits for none: who
// needs one that is not there yet is told to try again.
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

// Stop ends what Start began. Stopping twice, or without Start, is fine.
func (v *Verifier) Stop(context.Context) error {
	v.tasks.Stop()
	return nil
}

// Verify returns whom the token speaks for. A *TokenError is the token's fault. Any
// other error is passing: the keys could not be had, or ctx has ended.
//
// The signature comes before all that it is over. Of what nobody signed only the header
// is read, and the claim iss where there are several issuers.
func (v *Verifier) Verify(ctx context.Context, token string) (Identity, error) {
	token = strings.TrimRight(token, "\r\n") // as a file or an HTTP response ends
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
	is, claims := v.defaultIssuer, map[string]json.RawMessage(nil)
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
		return Identity{}, tokenErr
	}
	v.cache.put(hash, cacheEntry{ident, key})
	return ident, nil
}

// issuerOf is whose token it says to be, nil for none that is known. The claims are not
// believed yet.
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

// issuer is one with its keys.
type issuer struct {
	name       string
	algorithms []jwk.Algorithm
	rules      claimRules
	static     *keySource
	files      []*fileSource
	remote     *remoteSource // nil for none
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
		k, err := jwk.NewSecretKey(o.Secret, o.Algorithms...)
		if err != nil {
			return nil, err
		}
		is.static.replace([]*jwk.Key{k})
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

// maxTries bounds the signatures that one token may cost: a stranger's names no kid.
const maxKeysPerToken = 16

// check says which key has signed the token. Nothing but the settings says how a token
// may be signed: its header chooses among the algorithms and keys that are allowed.
func (is *issuer) verifySignature(ctx context.Context, t jws) (*activeKey, error) {
	a := jwk.Algorithm(t.algorithm)
	if !slices.Contains(is.algorithms, a) {
		return nil, ErrWrongAlgorithm
	}
	key, tokenErr := is.findSigningKey(a, t)
	if tokenErr == nil {
		return key, nil
	}
	if is.remote == nil || a.Symmetric() || is.remote.hasKey(t.kid) {
		return nil, tokenErr
	}
	conclusive, err := is.remote.awaitFetch(ctx)
	if err != nil {
		return nil, err
	}
	key, tokenErr = is.findSigningKey(a, t)
	switch {
	case tokenErr == nil:
		return key, nil
	case conclusive || is.remote.hasKey(t.kid):
		return nil, tokenErr
	}
	return nil, errNotYetKnown
}

// signer is the key that has signed the token, of those that are there.
func (is *issuer) findSigningKey(a jwk.Algorithm, t jws) (*activeKey, *TokenError) {
	tokenErr, tries := ErrWrongSignature, 0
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

// identify reads what the signature is over. claims is nil when it was not read yet.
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
