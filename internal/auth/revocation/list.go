package revocation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/internal/platform/pause"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

const (
	// bucketName is the name of the bucket, which must exist.
	bucketName = "revocations"
	// sweepInterval is how often expired entries are deleted.
	sweepInterval = 10 * time.Minute
	// sweepPageSize is the number of entries that a sweep reads at a time.
	sweepPageSize = 1000
)

// Options configures a List. A zero field selects its default.
type Options = kvcache.Options

// List stores blocked users and revoked tokens. It is safe for concurrent use.
type List struct {
	bucket *kvcache.Bucket[stored]
	tasks  lifecycle.Group
}

type (
	entry    = kvcache.Entry[stored]
	decision = kvcache.Decision[stored]
)

// New returns a List that is not yet started. nc must be allowed to read and write the bucket
// "revocations"; the caller keeps ownership of it.
func New(nc *nats.Conn, opts Options) *List {
	values := kvcache.Codec[stored]{ValidateKey: checkKey, Decode: decodeStored, Encode: stored.encode, Equal: stored.equal}
	return &List{bucket: kvcache.New(nc, bucketName, values, newIndex, opts)}
}

func checkKey(key string) error {
	for _, kind := range []string{blockKeyPrefix, userTokensKeyPrefix, tokenKeyPrefix, linkKeyPrefix} {
		if rest, ok := strings.CutPrefix(key, kind); ok && rest != "" && !strings.Contains(rest, ".") {
			return nil
		}
	}
	return errors.New("the kind must be block, tokens, token or link")
}

// Start loads the bucket and returns when the cache is complete. It may be called only once.
func (l *List) Start(ctx context.Context) error {
	if err := l.bucket.Start(ctx); err != nil {
		return fmt.Errorf("revocations: %w", err)
	}
	l.tasks = lifecycle.Group{}                           // a Stop before Start has no effect
	l.tasks.Go(func() { l.sweepLoop(l.tasks.Context()) }) // exits on Stop
	return nil
}

// Stop stops the watch, change notifications and sweeps. It is safe to call twice, or without
// Start. Lookups keep serving the last known data.
func (l *List) Stop(ctx context.Context) error {
	l.tasks.Stop()
	if err := l.bucket.Stop(ctx); err != nil {
		return fmt.Errorf("revocations: %w", err)
	}
	return nil
}

// Ready returns nil while the cache is in sync with the bucket.
func (l *List) Ready() error {
	if err := l.bucket.Ready(); err != nil {
		return fmt.Errorf("revocations: %w", err)
	}
	return nil
}

// Mirror returns the cache.
func (l *List) Mirror() kvcache.Mirror { return l.bucket }

// MarkStale marks the cache as possibly stale. Current then blocks until it has been reloaded.
func (l *List) MarkStale() { l.bucket.MarkStale() }

// ClearStale undoes MarkStale.
func (l *List) ClearStale() { l.bucket.ClearStale() }

// Current waits until the cache is up to date. It returns immediately unless the process has
// stalled. The error wraps kvcache.ErrUnavailable.
func (l *List) Current(ctx context.Context) error {
	if err := l.bucket.Current(ctx); err != nil {
		return fmt.Errorf("revocations: %w", err)
	}
	return nil
}

// Confirm waits until Blocked and Revoked reflect every acknowledged change for the user and
// the token id, which may be empty. It needs a quorum.
func (l *List) Confirm(ctx context.Context, user status.UserID, tokenID string) error {
	keys := []string{Block(user).key(), userTokensEntry(user).key()}
	if tokenID != "" && len(tokenID) <= MaxTokenIDBytes {
		keys = append(keys, Entry{TokenID: tokenID}.key())
	}
	return l.bucket.Confirm(ctx, keys...)
}

// OnChange registers f to be called when an entry is added or removed on any node. user is ""
// for an entry that names only a token. Calls are made in order from a single goroutine, after
// the cache is updated. Call it before Start.
func (l *List) OnChange(f func(user status.UserID)) {
	l.bucket.OnChange(func(key string) {
		if strings.HasPrefix(key, linkKeyPrefix) {
			return
		}
		var user status.UserID
		for _, kind := range []string{blockKeyPrefix, userTokensKeyPrefix} {
			if token, ok := strings.CutPrefix(key, kind); ok {
				user, _ = status.UserIDFromToken(token) // already validated by checkKey
			}
		}
		f(user)
	})
}

// Blocked reports whether the user is blocked, and returns the entry.
func (l *List) Blocked(user status.UserID) (Entry, bool) { return l.lookup(Entry{User: user}) }

// Revoked reports whether the user's token is revoked, regardless of whether the user is
// blocked. id and issued are its jti and iat claims; either may be zero.
func (l *List) Revoked(user status.UserID, id string, issued time.Time) bool {
	if id != "" && len(id) <= MaxTokenIDBytes {
		if _, ok := l.lookup(Entry{TokenID: id}); ok {
			return true
		}
	}
	if l.isRevokedLink(user) {
		return true
	}
	e, ok := l.lookup(userTokensEntry(user))
	// A token without iat counts as issued before the cutoff.
	return ok && (e.Before.IsZero() || issued.Before(e.Before))
}

// IssuedAtCutoff returns the time before which the user's tokens are revoked. It is zero if
// there is no entry or the entry is unreadable.
func (l *List) IssuedAtCutoff(user status.UserID) time.Time {
	e, _ := l.lookup(userTokensEntry(user))
	return e.Before
}

// userTokensEntry returns an entry whose key is that of the user's token revocation.
func userTokensEntry(user status.UserID) Entry { return Entry{User: user, Before: time.Unix(1, 0)} }

// lookup returns the active entry with the same key as target. An unreadable entry counts as
// active, so that corruption never restores access.
func (l *List) lookup(target Entry) (Entry, bool) {
	switch e := l.bucket.Get(target.key()); {
	case e.State == kvcache.Absent, e.State == kvcache.Live && e.Value.expired(time.Now()):
		return Entry{}, false
	default:
		return e.Value.Entry, true
	}
}

// Users returns up to limit blocked users, starting after the given entry. Pass the zero Entry
// for the first page.
func (l *List) Users(after Entry, limit int) []Entry {
	return l.page(after, blockKeyPrefix, limit, func(e Entry) bool { return e.Blocks() })
}

// Revocations is like Users but lists token revocations.
func (l *List) Revocations(after Entry, limit int) []Entry {
	return l.page(after, tokenKeyPrefix, limit, func(e Entry) bool { return !e.Blocks() })
}

// page collects entries until the page is full or another kind begins. Keys sort in the order
// block, link, token, tokens.
func (l *List) page(after Entry, kind string, limit int, matches func(Entry) bool) (page []Entry) {
	from := kind
	if after != (Entry{}) {
		from = after.key()
	}
	for len(page) < limit {
		all := l.bucket.Page(from, limit)
		for _, e := range all {
			from = e.key()
			if e.Link != nil || !matches(e.Entry) {
				return page
			}
			if !e.expired(time.Now()) && len(page) < limit {
				page = append(page, e.Entry)
			}
		}
		if len(all) < limit {
			break
		}
	}
	return page
}

// Take adds a revocation, with Created set to now, and returns its stored form. It replaces an
// earlier entry for the same user or token, except that a token revocation keeps the later
// Before and Until. Errors: ErrInvalid, ErrUnavailable.
func (l *List) Take(ctx context.Context, e Entry) (Entry, error) {
	e.Created = time.Now()
	e = e.normalized()
	if err := e.Validate(); err != nil {
		return Entry{}, err
	}
	return l.edit(ctx, e.key(), func(current *entry) (decision, error) {
		next := stored{Entry: e}
		if current.State == kvcache.Live && !e.Blocks() {
			next.Before = maxTime(e.Before, current.Value.Before)
			next.Until = maxTime(e.Until, current.Value.Until)
		}
		if current.State == kvcache.Live && current.Value.equal(next) {
			return decision{Next: current.Value}, nil
		}
		return decision{Write: true, Next: next}, nil
	})
}

func maxTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return b
	}
	return a
}

// Block returns the entry that identifies a user's block, for use with GiveBack.
func Block(user status.UserID) Entry { return Entry{User: user} }

// GiveBack removes a revocation, even if its entry is unreadable, and reports whether it
// existed. Errors: ErrUnavailable.
func (l *List) GiveBack(ctx context.Context, target Entry) (bool, error) {
	existed := false
	_, err := l.edit(ctx, target.key(), func(current *entry) (decision, error) {
		existed = current.State != kvcache.Absent
		return decision{Write: existed, Delete: existed, Next: current.Value}, nil
	})
	return existed, err
}

func (l *List) edit(ctx context.Context, key string, decide func(*entry) (decision, error)) (Entry, error) {
	e, err := l.bucket.Edit(ctx, key, decide)
	if err != nil {
		return Entry{}, translate(err)
	}
	return e.Entry, nil
}

func translate(err error) error {
	if errors.Is(err, kvcache.ErrConflict) || errors.Is(err, kvcache.ErrUnavailable) {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return err
}

// sweepLoop deletes expired entries periodically until ctx is done. It runs on every node, and
// skips entries that another node has already deleted.
func (l *List) sweepLoop(ctx context.Context) {
	l.sweep(ctx)
	for range pause.Ticks(ctx.Done(), sweepInterval) {
		l.sweep(ctx)
	}
}

func (l *List) sweep(ctx context.Context) {
	for after := ""; ; {
		page := l.bucket.Page(after, sweepPageSize)
		for _, e := range page {
			after = e.key()
			if !e.expired(time.Now()) {
				continue
			}
			_, err := l.edit(ctx, e.key(), func(current *entry) (decision, error) {
				expired := current.State == kvcache.Live && current.Value.expired(time.Now())
				return decision{Write: expired, Delete: expired, Next: current.Value, SkipSync: true}, nil
			})
			if err != nil {
				return // the next sweep will retry
			}
		}
		if len(page) < sweepPageSize {
			return
		}
	}
}
