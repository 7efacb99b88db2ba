package keyring

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/kvcache"
)

var hashPattern = regexp.MustCompile(`^[0-9a-f]{64}$`)

// HasBuiltInToken reports whether the name is that of a built-in key with a bearer token.
// The bucket stores the generation of that token under the name, once it has been rotated.
func HasBuiltInToken(name Name) bool { return slices.Contains(keys.TokenKeys(), string(name)) }

// Get returns the named key as this node knows it.
func (r *Ring) Get(name Name) (Key, bool) { return namedKeyOf(r.bucket.Get(string(name))) }

func namedKeyOf(e *entry) (Key, bool) {
	return e.Value, e.State == kvcache.Live && !HasBuiltInToken(e.Value.Name)
}

// Refresh asks the bucket's leader for an entry that another node may have just written.
// The error wraps ErrUnavailable.
func (r *Ring) Refresh(ctx context.Context, name Name) error {
	if _, err := r.bucket.Lookup(ctx, string(name)); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}

// Confirm waits until the ring reflects every acknowledged change of the given keys, or of all
// keys if none is given. It needs a quorum.
func (r *Ring) Confirm(ctx context.Context, names ...string) error {
	return r.bucket.Confirm(ctx, names...)
}

// ConfirmWatch is like Confirm for all keys, but fails while changes are slow to reach OnChange.
func (r *Ring) ConfirmWatch(ctx context.Context) error { return r.bucket.ConfirmWatch(ctx) }

// WasRevoked reports whether a key of that name existed and has been deleted.
func (r *Ring) WasRevoked(name Name) bool {
	e := r.bucket.Get(string(name))
	return e.State == kvcache.Absent && e.Revision > 0 && !HasBuiltInToken(name)
}

// SetTokenHash replaces the token of a bearer key.
// Errors: ErrInvalid, ErrNotFound, ErrUnavailable.
func (r *Ring) SetTokenHash(ctx context.Context, name Name, hash string) (Key, error) {
	if _, err := ParseName(string(name)); err != nil {
		return Key{}, err
	}
	return r.edit(ctx, name, func(e *entry) (decision, error) {
		k, ok := namedKeyOf(e)
		if !ok {
			return decision{}, fmt.Errorf("%w: %q", ErrNotFound, name)
		}
		if k.TokenHash == "" {
			return decision{}, fmt.Errorf("%w: %q is an nkey and has no bearer token: revoke it and create another key", ErrInvalid, name)
		}
		k.TokenHash = hash
		return decision{Write: true, Next: k}, k.validateStored()
	})
}

// Generation returns the stored generation of a built-in key's token, or 0 if there is none.
// The boolean is false if the entry is unreadable.
func (r *Ring) Generation(name Name) (uint64, bool) {
	e := r.bucket.Get(string(name))
	return e.Value.Generation, e.State != kvcache.Broken
}

// RaiseGeneration stores next(stored generation) for a built-in key's token, unless that is
// not higher, and returns the stored generation. Errors: ErrInvalid, ErrUnavailable.
func (r *Ring) RaiseGeneration(ctx context.Context, name Name, next func(uint64) uint64) (uint64, error) {
	if !HasBuiltInToken(name) {
		return 0, fmt.Errorf("%w: %q is not a built-in key with a bearer token", ErrInvalid, name)
	}
	k, err := r.edit(ctx, name, func(e *entry) (decision, error) {
		if n := next(e.Value.Generation); n > e.Value.Generation {
			return decision{Write: true, Next: Key{Name: name, Role: Role(name), Generation: n}}, nil
		}
		return decision{Next: e.Value}, nil
	})
	return k.Generation, err
}
