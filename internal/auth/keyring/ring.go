package keyring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/keys"
	"github.com/statuswire/statuswire/internal/store/kvcache"
)

// MaxKeys is the maximum number of named keys.
const MaxKeys = 10_000

// bucketName is the name of the bucket, which must exist.
const bucketName = "keys"

// Options configures a Ring. A zero field selects its default.
type Options = kvcache.Options

// Ring stores the named keys. It is safe for concurrent use.
type Ring struct {
	bucket *kvcache.Bucket[Key]
}

type (
	entry    = kvcache.Entry[Key]
	decision = kvcache.Decision[Key]
)

// publicKeyIndex maps a public key to its key names. There can be several if two nodes register
// the same public key concurrently.
type publicKeyIndex map[string][]string

// Put implements kvcache.Index.
func (i publicKeyIndex) Put(name string, k Key) {
	if k.Public != "" {
		i[k.Public] = append(i[k.Public], name)
	}
}

// Drop implements kvcache.Index.
func (i publicKeyIndex) Drop(name string, k Key) {
	remaining := i[k.Public][:0:0]
	for _, n := range i[k.Public] {
		if n != name {
			remaining = append(remaining, n)
		}
	}
	if len(remaining) == 0 {
		delete(i, k.Public)
		return
	}
	i[k.Public] = remaining
}

// New returns a Ring that is not yet started. nc must be allowed to read and write the bucket
// "keys"; the caller keeps ownership of it.
func New(nc *nats.Conn, opts Options) *Ring {
	values := kvcache.Codec[Key]{
		ValidateKey: func(key string) error {
			if HasBuiltInToken(Name(key)) {
				return nil
			}
			_, err := ParseName(key)
			return err
		},
		Decode: decode, Encode: encode, Equal: Key.Equal,
	}
	return &Ring{kvcache.New(nc, bucketName, values, func() kvcache.Index[Key] { return publicKeyIndex{} }, opts)}
}

// Start loads the bucket and returns when the cache is complete. It may be called only once.
func (r *Ring) Start(ctx context.Context) error {
	if err := r.bucket.Start(ctx); err != nil {
		return fmt.Errorf("keys: %w", err)
	}
	return nil
}

// Stop stops the watch and change notifications. It is safe to call twice, or without Start.
// Lookups keep serving the last known data.
func (r *Ring) Stop(ctx context.Context) error {
	if err := r.bucket.Stop(ctx); err != nil {
		return fmt.Errorf("keys: %w", err)
	}
	return nil
}

// Ready returns nil while the cache is in sync with the bucket. Otherwise lookups serve the
// last known data.
func (r *Ring) Ready() error {
	if err := r.bucket.Ready(); err != nil {
		return fmt.Errorf("keys: %w", err)
	}
	return nil
}

// Mirror returns the cache.
func (r *Ring) Mirror() kvcache.Mirror { return r.bucket }

// Markers returns the delete markers of revoked keys.
func (r *Ring) Markers() kvcache.Markers { return r.bucket }

// MarkStale marks the cache as possibly stale. Current then blocks until it has been reloaded.
func (r *Ring) MarkStale() { r.bucket.MarkStale() }

// ClearStale undoes MarkStale.
func (r *Ring) ClearStale() { r.bucket.ClearStale() }

// Current waits until the cache is up to date. It returns immediately unless the process has
// stalled.
func (r *Ring) Current(ctx context.Context) error {
	if err := r.bucket.Current(ctx); err != nil {
		return fmt.Errorf("keys: %w", err)
	}
	return nil
}

// OnChange registers f to be called when a key is created or revoked on any node. Calls are
// made in order from a single goroutine, after the cache is updated. Call it before Start.
func (r *Ring) OnChange(f func()) { r.bucket.OnChange(func(string) { f() }) }

// ByPublic looks up a key by its public key. If several match, it returns the first by name.
func (r *Ring) ByPublic(public string) (key Key, ok bool) {
	r.bucket.Read(func(get func(string) *entry, index kvcache.Index[Key]) {
		for _, name := range index.(publicKeyIndex)[public] {
			if k := get(name).Value; !ok || k.Name < key.Name {
				key = k
				ok = true
			}
		}
	})
	return key, ok
}

// Page returns up to limit keys, by name, that come after the given name.
func (r *Ring) Page(after Name, limit int) []Key {
	page := r.bucket.Page(string(after), limit+len(keys.TokenKeys()))
	page = slices.DeleteFunc(page, func(k Key) bool { return HasBuiltInToken(k.Name) })
	return page[:min(max(limit, 0), len(page))]
}

// Create adds the key, with Created set to now, and returns its stored form. It is idempotent:
// if an equal key exists, that key is returned. Errors: ErrInvalid, ErrExists, ErrTooMany,
// ErrUnavailable.
func (r *Ring) Create(ctx context.Context, k Key) (Key, error) {
	k.Created = time.Now()
	if err := k.Validate(); err != nil {
		return Key{}, err
	}
	k = k.normalized()
	return r.edit(ctx, k.Name, func(e *entry) (decision, error) {
		if e.State == kvcache.Live && e.Value.Equal(k) {
			return decision{Next: e.Value}, nil
		}
		if e.State != kvcache.Absent { // including an unreadable entry, which may be in use
			return decision{}, fmt.Errorf("%w: %q: choose another name, or revoke that key first", ErrExists, k.Name)
		}
		if other, exists := r.ByPublic(k.Public); exists {
			return decision{}, fmt.Errorf("%w: its public key already belongs to %q", ErrExists, other.Name)
		}
		if len(r.Page("", MaxKeys)) >= MaxKeys {
			return decision{}, ErrTooMany
		}
		return decision{Write: true, Next: k}, nil
	})
}

// End revokes the key by deleting it, even if its entry is unreadable, and returns it. Errors:
// ErrInvalid, ErrNotFound, ErrUnavailable.
func (r *Ring) End(ctx context.Context, name Name) (Key, error) {
	if _, err := ParseName(string(name)); err != nil {
		return Key{}, err
	}
	return r.edit(ctx, name, func(e *entry) (decision, error) {
		switch e.State {
		case kvcache.Absent:
			return decision{}, fmt.Errorf("%w: %q", ErrNotFound, name)
		case kvcache.Broken:
			return decision{Write: true, Delete: true, Next: Key{Name: name}}, nil
		}
		return decision{Write: true, Delete: true, Next: e.Value}, nil
	})
}

func (r *Ring) edit(ctx context.Context, name Name, decide func(*entry) (decision, error)) (Key, error) {
	k, err := r.bucket.Edit(ctx, string(name), decide)
	if errors.Is(err, kvcache.ErrConflict) || errors.Is(err, kvcache.ErrUnavailable) {
		return Key{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return k, err
}
