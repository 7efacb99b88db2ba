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
	// MaxEntries bounds how many there are.
	MaxEntries = 100_000
	// bucketName is the name of the bucket, which must exist.
	bucketName = "revocations"
	// sweepEvery is how often what is over is looked for.
	sweepInterval = 10 * time.Minute
	// sweepPage is how many are looked at at once.
	sweepPageSize = 1000
)

// Options are the settings of a List. Zero means the default.
type Options = kvcache.Options

// List is what is taken back. Safe for concurrent use.
type List struct {
	bucket *kvcache.Bucket[Entry]
	tasks  lifecycle.Group
}

type (
	entry    = kvcache.Entry[Entry]
	decision = kvcache.Decision[Entry]
)

// count is how many there are.
type entryCounter struct{ n int }

// Put implements kvcache.Index.
func (c *entryCounter) Put(string, Entry) { c.n++ }

// Drop implements kvcache.Index.
func (c *entryCounter) Drop(string, Entry) { c.n-- }

// New returns the entries in the bucket "revocations", which nc may read and write. It
// starts nothing. The connection stays the caller's.
func New(nc *nats.Conn, opts Options) *List {
	values := kvcache.Codec[Entry]{ValidateKey: checkKey, Decode: decode, Encode: encode, Equal: Entry.equal}
	return &List{bucket: kvcache.New(nc, bucketName, values, func() kvcache.Index[Entry] { return &entryCounter{} }, opts)}
}

func checkKey(key string) error {
	for _, kind := range []string{blockKeyPrefix, userTokensKeyPrefix, tokenKeyPrefix} {
		if rest, ok := strings.CutPrefix(key, kind); ok && rest != "" && !strings.Contains(rest, ".") {
			return nil
		}
	}
	return errors.New("the kind must be block, tokens or token")
}

// Start loads the bucket and returns when the view is whole. A list is started once.
func (l *List) Start(ctx context.Context) error {
	if err := l.bucket.Start(ctx); err != nil {
		return fmt.Errorf("revocations: %w", err)
	}
	l.tasks = lifecycle.Group{}                           // a Stop before Start has no effect
	l.tasks.Go(func() { l.sweepLoop(l.tasks.Context()) }) // ends with Stop
	return nil
}

// Stop ends the watch, the notices and the sweeps. Stopping twice or without Start is
// fine. Look-ups go on to answer from what was last known.
func (l *List) Stop(ctx context.Context) error {
	l.tasks.Stop()
	if err := l.bucket.Stop(ctx); err != nil {
		return fmt.Errorf("revocations: %w", err)
	}
	return nil
}

// Ready is nil while the view follows the bucket.
func (l *List) Ready() error {
	if err := l.bucket.Ready(); err != nil {
		return fmt.Errorf("revocations: %w", err)
	}
	return nil
}

// Doubt says that something may have been missed: Current waits until all is loaded anew.
func (l *List) MarkStale() { l.bucket.MarkStale() }

// Trust takes Doubt back.
func (l *List) ClearStale() { l.bucket.ClearStale() }

// Current returns when the look-ups are not older than a moment: at once, unless the
// process stood still. The error wraps ErrUnavailable.
func (l *List) Current(ctx context.Context) error {
	if err := l.bucket.Current(ctx); err != nil {
		return fmt.Errorf("revocations: %w", err)
	}
	return nil
}

// Confirm returns when Blocked and Revoked show every acknowledged change for the user and the
// token id, which may be empty. It needs a quorum.
func (l *List) Confirm(ctx context.Context, user status.UserID, tokenID string) error {
	keys := []string{Block(user).key(), userTokensEntry(user).key()}
	if tokenID != "" && len(tokenID) <= MaxTokenIDBytes {
		keys = append(keys, Entry{TokenID: tokenID}.key())
	}
	return l.bucket.Confirm(ctx, keys...)
}

// OnChange has f called when something was taken back or given back, on whatever node:
// in order, from one goroutine. user is whose it is, "" for one token: nobody knows
// whose that is. The list shows the change already. Call it before Start.
func (l *List) OnChange(f func(user status.UserID)) {
	l.bucket.OnChange(func(key string) {
		var user status.UserID
		for _, kind := range []string{blockKeyPrefix, userTokensKeyPrefix} {
			if token, ok := strings.CutPrefix(key, kind); ok {
				user, _ = status.UserIDFromToken(token) // checkKey has let it pass
			}
		}
		f(user)
	})
}

// Blocked returns why the user is blocked, if that is so.
func (l *List) Blocked(user status.UserID) (Entry, bool) { return l.lookup(Entry{User: user}) }

// Revoked is true for a token of the user that counts no more, whether the user is
// blocked or not. id is its claim jti, issued its iat; both may be missing.
func (l *List) Revoked(user status.UserID, id string, issued time.Time) bool {
	if id != "" && len(id) <= MaxTokenIDBytes {
		if _, ok := l.lookup(Entry{TokenID: id}); ok {
			return true
		}
	}
	e, ok := l.lookup(userTokensEntry(user))
	// A token that does not say when it was issued counts as issued before.
	return ok && (e.Before.IsZero() || issued.Before(e.Before))
}

// TokensSince is when a token of the user must have been issued to count; zero for any
// time, and for an entry that cannot be read.
func (l *List) IssuedAtCutoff(user status.UserID) time.Time {
	e, _ := l.lookup(userTokensEntry(user))
	return e.Before
}

// tokensOf is an entry that has the key of the user's tokens.
func userTokensEntry(user status.UserID) Entry { return Entry{User: user, Before: time.Unix(1, 0)} }

// live is what is in force under the key of the entry. What cannot be read is: nobody
// comes back because of it.
func (l *List) lookup(target Entry) (Entry, bool) {
	switch e := l.bucket.Get(target.key()); {
	case e.State == kvcache.Absent, e.State == kvcache.Live && e.Value.expired(time.Now()):
		return Entry{}, false
	default:
		return e.Value, true
	}
}

// Users returns up to limit users who are blocked, those after the given entry; the zero
// Entry is before the first.
func (l *List) Users(after Entry, limit int) []Entry {
	return l.page(after, blockKeyPrefix, limit, func(e Entry) bool { return e.Blocks() })
}

// Revocations returns likewise what is revoked of tokens.
func (l *List) Revocations(after Entry, limit int) []Entry {
	return l.page(after, tokenKeyPrefix, limit, func(e Entry) bool { return !e.Blocks() })
}

// page goes on until the page is full or another kind begins: block, token and tokens
// come in this order.
func (l *List) page(after Entry, kind string, limit int, matches func(Entry) bool) (page []Entry) {
	from := kind
	if after != (Entry{}) {
		from = after.key()
	}
	for len(page) < limit {
		all := l.bucket.Page(from, limit)
		for _, e := range all {
			if from = e.key(); !matches(e) {
				return page
			}
			if !e.expired(time.Now()) && len(page) < limit {
				page = append(page, e)
			}
		}
		if len(all) < limit {
			break
		}
	}
	return page
}

// Take takes it back, in place of an earlier entry of the same user or token, and
// returns it as it is kept; Created is now. Of the tokens of a user the later time counts,
// of both times. Errors: ErrInvalid, ErrTooMany, ErrUnavailable.
func (l *List) Take(ctx context.Context, e Entry) (Entry, error) {
	e.Created = time.Now()
	e = e.normalized()
	if err := e.Validate(); err != nil {
		return Entry{}, err
	}
	return l.edit(ctx, e.key(), func(current *entry) (decision, error) {
		next := e
		if current.State == kvcache.Live && !e.Blocks() {
			next.Before = maxTime(e.Before, current.Value.Before)
			next.Until = maxTime(e.Until, current.Value.Until)
		}
		switch {
		case current.State == kvcache.Live && current.Value.equal(next):
			return decision{Next: current.Value}, nil
		case current.State == kvcache.Absent && l.count() >= MaxEntries:
			return decision{}, ErrTooMany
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

func (l *List) count() (n int) {
	l.bucket.Read(func(_ func(string) *entry, index kvcache.Index[Entry]) { n = index.(*entryCounter).n })
	return n
}

// Block is the entry of a user who is blocked, for GiveBack.
func Block(user status.UserID) Entry { return Entry{User: user} }

// GiveBack ends an entry, one that cannot be read too. It is false when there was none.
// Errors: ErrUnavailable.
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
	if errors.Is(err, kvcache.ErrConflict) || errors.Is(err, kvcache.ErrUnavailable) {
		return Entry{}, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return e, err
}

// sweepUntil takes out what is over, until ctx ends. Each node does; what another has
// taken out is not there any more.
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
				return // the next sweep takes it
			}
		}
		if len(page) < sweepPageSize {
			return
		}
	}
}
