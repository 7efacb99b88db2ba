// Package bearer authenticates HTTP requests by the bearer token of a key: a named key from
// package keyring, or the built-in service or operator key. It also rotates tokens and keeps
// the token files of the built-in keys current. Package keys defines the token format.
//
// Users' JWTs are not accepted here; package identity verifies those.
package bearer

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/keyring"
	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/platform/limit"
	"github.com/statuswire/statuswire/internal/protocol/clienterr"
	"github.com/statuswire/statuswire/internal/protocol/credential"
	"github.com/statuswire/statuswire/internal/protocol/httpapi"
	"github.com/statuswire/statuswire/status"
)

var (
	// ErrRevoked is the error for a token that was valid earlier in the request.
	ErrRevoked = status.ErrUnauthorized.Withf("the key was revoked, or its token was rotated")
	// ErrUndecided means that this node does not know whether the token is valid.
	ErrUndecided = status.ErrUnavailable.Withf("the keys are not available at the moment: try again")

	errMissing   = status.ErrUnauthorized.Withf("no key token: send the header Authorization: Bearer %s…", keys.TokenPrefix)
	errRepeated  = status.ErrUnauthorized.Withf("%v", httpapi.ErrRepeatedAuthorization)
	errNotAKey   = status.ErrUnauthorized.Withf("this is not a key's token, which starts with %s: a user's token is not accepted here", keys.TokenPrefix)
	errMalformed = status.ErrUnauthorized.Withf("the key token is malformed: check that it was copied completely")
	errUnknown   = status.ErrUnauthorized.Withf("the key token is unknown, revoked or rotated")
)

// confirmTimeout is longer than a leader election.
const confirmTimeout = 10 * time.Second

// Failures counts and audits rejected requests by client address.
type Failures interface {
	// MayFail reports whether the request's address is within limits.failed_logins.
	MayFail(*http.Request) limit.Result
	// Denied records a 401. If attempt is set, it counts against limits.failed_logins.
	Denied(r *http.Request, reason string, attempt bool)
	// Forbidden records a 403.
	Forbidden(r *http.Request, key, reason string)
}

// Options configure an Authenticator.
type Options struct {
	// Keys are the built-in keys. Required.
	Keys *keys.Set
	// Dir is where the token files are kept current. Required.
	Dir string
	// ReadOnlyDir is a keys directory that is never written. While its token file is
	// current, none is created in Dir. Default: none.
	ReadOnlyDir string
	// EmbeddedToken is a second token of the key "service", which may also manage conversations and
	// act for users. Default: none.
	EmbeddedToken string
	// Failures is notified of rejected requests. By default they are not counted.
	Failures Failures
	// Logger defaults to discarding.
	Logger *slog.Logger
}

// Identity is an authenticated key.
type Identity struct {
	// Key has the name, role and limits. For a built-in key, name and role are equal.
	Key keyring.Key

	hash string // of the token that was presented
}

// Credential identifies the token, for a later call of Valid on any node.
func (id Identity) Credential() credential.Key {
	return credential.Key{Name: string(id.Key.Name), TokenHash: id.hash}
}

// Authenticator maps tokens to keys. Safe for concurrent use.
type Authenticator struct {
	ring         *keyring.Ring
	opts         Options
	builtIn      map[keyring.Name]*builtInToken
	embeddedHash string // of Options.EmbeddedToken

	filesMu sync.Mutex // serializes writes of the token files; guards started
	started bool

	watchesMu sync.Mutex // guards watches
	watches   map[*watch]struct{}
}

// New returns an Authenticator for a ring that has not been started yet.
func New(ring *keyring.Ring, opts Options) *Authenticator {
	opts.Logger = cmp.Or(opts.Logger, slog.New(slog.DiscardHandler))
	if opts.Failures == nil {
		opts.Failures = nopFailures{}
	}
	a := &Authenticator{ring: ring, opts: opts, builtIn: map[keyring.Name]*builtInToken{}, watches: map[*watch]struct{}{}}
	if opts.EmbeddedToken != "" {
		a.embeddedHash = keys.HashToken(opts.EmbeddedToken)
	}
	for _, name := range keys.TokenKeys() {
		a.builtIn[keyring.Name(name)] = &builtInToken{}
	}
	ring.OnChange(func() {
		a.cancelRevoked()
		a.updateFiles()
	})
	return a
}

// IsKeyToken reports whether the request presents a token that starts like a key's.
func IsKeyToken(r *http.Request) bool {
	token, _, _ := httpapi.BearerToken(r)
	return strings.HasPrefix(token, keys.TokenPrefix)
}

// Authenticate returns the key of the request's token, or a refusal: 401, 429 for an invalid
// token from an address with too many failures, or 503.
//
// A valid token passes whatever else its address has sent, so one misconfigured client cannot
// lock out the services behind the same address. That leaves guessing unthrottled, which is
// harmless: every token has at least 256 random bits, and nobody can choose one.
func (a *Authenticator) Authenticate(r *http.Request) (Identity, *httpapi.Error) {
	token, _, repeated := httpapi.BearerToken(r)
	name, wellFormed := keys.TokenName(token)
	switch {
	case repeated != nil:
		return Identity{}, a.deny(r, errRepeated)
	case token == "":
		a.opts.Failures.Denied(r, errMissing.Description, false)
		return Identity{}, &httpapi.Error{Err: errMissing}
	case !strings.HasPrefix(token, keys.TokenPrefix):
		return Identity{}, a.deny(r, errNotAKey)
	case !wellFormed:
		return Identity{}, a.deny(r, errMalformed)
	}
	undecided := &httpapi.Error{Err: ErrUndecided, RetryAfter: 1}
	if a.ring.Current(r.Context()) != nil {
		return Identity{}, undecided
	}
	hash := keys.HashToken(token)
	if id, ok := a.lookUp(keyring.Name(name), hash); ok {
		return id, nil
	}
	if refusal := a.limited(r); refusal != nil {
		return Identity{}, refusal // avoid the request to the leader
	}
	if a.ring.Refresh(r.Context(), keyring.Name(name)) != nil {
		return Identity{}, undecided
	}
	if id, ok := a.lookUp(keyring.Name(name), hash); ok {
		return id, nil
	}
	a.opts.Failures.Denied(r, errUnknown.Description, true)
	return Identity{}, &httpapi.Error{Err: errUnknown}
}

func (a *Authenticator) lookUp(name keyring.Name, hash string) (Identity, bool) {
	if name == "service" && a.embeddedHash != "" && keys.SameHash(a.embeddedHash, hash) {
		return Identity{keyring.Key{Name: name, Role: keyring.RoleService, ManageConversations: true, ActForUsers: true}, hash}, true
	}
	if a.builtIn[name] != nil {
		token, err := a.current(name)
		return Identity{keyring.Key{Name: name, Role: keyring.Role(name)}, hash}, err == nil && keys.SameHash(token.hash, hash)
	}
	key, ok := a.ring.Get(name)
	return Identity{key, hash}, ok && keys.SameHash(key.TokenHash, hash)
}

func (a *Authenticator) limited(r *http.Request) *httpapi.Error {
	v := a.opts.Failures.MayFail(r)
	if !v.Refused() {
		return nil
	}
	return &httpapi.Error{Err: status.ErrLimited.Withf("%s", clienterr.ReasonLimited(v)), RetryAfter: max(1, v.RetryAfterSeconds())}
}

func (a *Authenticator) deny(r *http.Request, reason *status.Error) *httpapi.Error {
	if refusal := a.limited(r); refusal != nil {
		return refusal
	}
	a.opts.Failures.Denied(r, reason.Description, true)
	return &httpapi.Error{Err: reason}
}

// Forbid records in the audit log that a valid key lacks permission for a request, and returns
// the 403.
func (a *Authenticator) Forbid(r *http.Request, id Identity, reason string) *httpapi.Error {
	a.opts.Failures.Forbidden(r, string(id.Key.Name), reason)
	return &httpapi.Error{Err: status.ErrNotGranted.Withf("%s", reason)}
}

// Check returns nil if the identity's token is still valid, ErrRevoked or ErrUndecided.
func (a *Authenticator) Check(ctx context.Context, id Identity) error {
	if a.ring.Current(ctx) != nil {
		if errors.Is(context.Cause(ctx), ErrRevoked) {
			return ErrRevoked
		}
		return ErrUndecided
	}
	if _, ok := a.lookUp(id.Key.Name, id.hash); !ok {
		return ErrRevoked
	}
	return nil
}

// Confirm is like Check but also detects a revocation that has not reached this node yet. In a
// cluster it needs a quorum.
func (a *Authenticator) Confirm(ctx context.Context, id Identity) error {
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	if a.ring.Confirm(ctx, string(id.Key.Name)) != nil {
		return ErrUndecided
	}
	return a.Check(ctx, id)
}

// Valid reports whether the token is valid, as far as this node knows.
func (a *Authenticator) Valid(c credential.Key) bool {
	_, ok := a.lookUp(keyring.Name(c.Name), c.TokenHash)
	return ok
}

type watch struct {
	id     Identity
	cancel context.CancelCauseFunc
}

// WhileValid returns a context that is canceled with the cause ErrRevoked when the key is
// revoked or its token is rotated, on any node. The caller must call the cancel function.
func (a *Authenticator) WhileValid(ctx context.Context, id Identity) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	w := &watch{id, cancel}
	a.watchesMu.Lock()
	a.watches[w] = struct{}{}
	a.watchesMu.Unlock()
	a.cancelIfRevoked(w) // in case it was revoked after Authenticate
	return ctx, func() {
		a.watchesMu.Lock()
		delete(a.watches, w)
		a.watchesMu.Unlock()
		cancel(nil)
	}
}

func (a *Authenticator) cancelRevoked() {
	a.watchesMu.Lock()
	defer a.watchesMu.Unlock()
	for w := range a.watches {
		a.cancelIfRevoked(w)
	}
}

func (a *Authenticator) cancelIfRevoked(w *watch) {
	if _, ok := a.lookUp(w.id.Key.Name, w.id.hash); !ok {
		w.cancel(ErrRevoked)
	}
}

type nopFailures struct{}

func (nopFailures) MayFail(*http.Request) limit.Result      { return limit.Result{} }
func (nopFailures) Denied(*http.Request, string, bool)      {}
func (nopFailures) Forbidden(*http.Request, string, string) {}
