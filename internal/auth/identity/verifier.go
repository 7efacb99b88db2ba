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
	issuers  []*issuer
	any      *issuer  // the only one, if it has no name
	claims   []string // the names that any issuer reads
	verified *verified

	tasks lifecycle.Group
}

// New reads the files that the options name, and starts nothing. An error names the
// file, and holds nothing of what is in it.
func New(opts Options) (*Verifier, error) {
	if err := opts.Validate(); err != nil {
		return nil, err
	}
	opts = opts.withDefaults()
	v := &Verifier{verified: newVerified(opts.CacheBytes)}
	for _, o := range opts.Issuers {
		is, err := newIssuer(o, opts)
		if err != nil {
			return nil, err
		}
		v.issuers = append(v.issuers, is)
		v.claims = slices.Compact(slices.Sorted(slices.Values(append(v.claims, is.rules.names()...))))
		if o.Name == "" {
			v.any = is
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
	if who, ok := v.verified.get(hash, time.Now()); ok {
		return who, nil
	}
	t, wrong := parseJWS(token)
	if wrong != nil {
		return Identity{}, wrong
	}
	is, claims := v.any, map[string]json.RawMessage(nil)
	if is == nil {
		if is, claims = v.issuerOf(t); is == nil {
			return Identity{}, ErrUnknownIssuer
		}
	}
	by, err := is.check(ctx, t)
	if err != nil {
		return Identity{}, err
	}
	who, wrong := is.identify(t, claims, time.Now())
	if wrong != nil {
		return Identity{}, wrong
	}
	v.verified.put(hash, entry{who, by})
	return who, nil
}

// issuerOf is whose token it says to be, nil for none that is known. The claims are not
// believed yet.
func (v *Verifier) issuerOf(t jws) (*issuer, map[string]json.RawMessage) {
	claims, wrong := readObject(t.payload, v.claims)
	if wrong != nil {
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
	fixed      *source
	files      []*fileSource
	remote     *remote // nil for none
	sources    []*source
}

func newIssuer(o Issuer, opts Options) (*issuer, error) {
	is := &issuer{
		name: o.Name, algorithms: slices.Clone(o.Algorithms), fixed: &source{},
		rules: claimRules{
			audiences: o.audiences(), audienceClaim: o.AudienceClaim, user: o.UserClaim, numbers: o.UserClaimNumbers,
			leeway: opts.Leeway, ahead: cmp.Or(opts.Leeway, DefaultAhead),
		},
	}
	is.sources = []*source{is.fixed}
	if len(o.Secret) > 0 {
		k, err := jwk.Secret(o.Secret, o.Algorithms...)
		if err != nil {
			return nil, err
		}
		is.fixed.replace([]*jwk.Key{k})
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
		is.remote = newRemote(o, opts.Logger)
		is.sources = append(is.sources, &is.remote.source)
	}
	return is, nil
}

// maxTries bounds the signatures that one token may cost: a stranger's names no kid.
const maxTries = 16

// check says which key has signed the token. Nothing but the settings says how a token
// may be signed: its header chooses among the algorithms and keys that are allowed.
func (is *issuer) check(ctx context.Context, t jws) (*held, error) {
	a := jwk.Algorithm(t.algorithm)
	if !slices.Contains(is.algorithms, a) {
		return nil, ErrWrongAlgorithm
	}
	by, wrong := is.signer(a, t)
	if wrong == nil {
		return by, nil
	}
	if is.remote == nil || a.Symmetric() || is.remote.knows(t.kid) {
		return nil, wrong
	}
	conclusive, err := is.remote.await(ctx)
	if err != nil {
		return nil, err
	}
	by, wrong = is.signer(a, t)
	switch {
	case wrong == nil:
		return by, nil
	case conclusive || is.remote.knows(t.kid):
		return nil, wrong
	}
	return nil, errNotYetKnown
}

// signer is the key that has signed the token, of those that are there.
func (is *issuer) signer(a jwk.Algorithm, t jws) (*held, *TokenError) {
	wrong, tries := ErrWrongSignature, 0
	for _, from := range is.sources {
		for _, k := range from.keys() {
			switch {
			case k.ID() != "" && t.kid != "" && k.ID() != t.kid:
			case !k.Fits(a):
				if k.ID() != "" && k.ID() == t.kid {
					wrong = ErrWrongAlgorithm
				}
			case tries == maxTries:
				return nil, wrong
			case k.Verify(a, t.signed, t.signature):
				return k, nil
			default:
				tries++
			}
		}
	}
	return nil, wrong
}

// identify reads what the signature is over. claims is nil when it was not read yet.
func (is *issuer) identify(t jws, claims map[string]json.RawMessage, now time.Time) (Identity, *TokenError) {
	if wrong := t.checkType(); wrong != nil {
		return Identity{}, wrong
	}
	if claims == nil {
		var wrong *TokenError
		if claims, wrong = readObject(t.payload, is.rules.names()); wrong != nil {
			return Identity{}, wrong
		}
	}
	return is.rules.identify(claims, now)
}
