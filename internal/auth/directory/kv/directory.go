package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// catchUpTimeout leaves a login time to finish within the auth callout's timeout.
const catchUpTimeout = time.Second

// Directory stores conversations in a JetStream key-value bucket. It is safe for concurrent
// use.
type Directory struct {
	bucket       *kvcache.Bucket[directory.Conversation]
	singleWriter bool                                                               // no other node writes, so the cache is complete
	purge        atomic.Pointer[func(context.Context, status.ConversationID) error] // see BeforeReuse
	inUseSince   time.Time                                                          // see InUseSince

	recordRemovals func(context.Context, Removals) error // see OnRemoval
}

// New returns a Directory that is not yet started. nc must be allowed to read and write the
// bucket "directory"; the caller keeps ownership of it.
func New(nc *nats.Conn, opts Options) *Directory {
	return &Directory{bucket: kvcache.New(nc, bucketName, codec(), newUserIndex, opts), singleWriter: opts.Peers == nil}
}

// Start loads the bucket and returns when the cache is complete. It retries until ctx is done
// or LoadTimeout expires. It may be called only once.
func (d *Directory) Start(ctx context.Context) error {
	if err := d.bucket.Start(ctx); err != nil {
		return fmt.Errorf("directory: %w", err)
	}
	return nil
}

// Stop stops the watch and change notifications, and waits for all goroutines or until ctx is
// done. It is safe to call twice, or without Start. Lookups keep serving the last known data,
// and Ready reports an error.
func (d *Directory) Stop(ctx context.Context) error {
	if err := d.bucket.Stop(ctx); err != nil {
		return fmt.Errorf("directory: %w", err)
	}
	return nil
}

// Ready returns nil while the cache is in sync with the bucket. Otherwise lookups serve the
// last known data, and the error says why and since when.
func (d *Directory) Ready() error {
	if err := d.bucket.Ready(); err != nil {
		return fmt.Errorf("directory: %w", err)
	}
	return nil
}

// OnChange registers f to be called for every change after the initial load. Listeners are
// called in order from a single goroutine, after the cache is updated. Call it before Start.
func (d *Directory) OnChange(f func(directory.Change)) {
	d.bucket.OnChange(func(key string) { f(directory.Change{Conversation: status.ConversationID(key)}) })
}

// Conversation returns the conversation. The error wraps directory.ErrNotFound (also for an
// unreadable entry) or directory.ErrUnavailable.
func (d *Directory) Conversation(ctx context.Context, id status.ConversationID) (directory.Conversation, error) {
	e, err := d.find(ctx, id, func(directory.Conversation) bool { return true })
	switch {
	case err != nil:
		return directory.Conversation{}, err
	case e.State == kvcache.Live:
		return e.Value, nil
	case d.bucket.IsCutOff(): // a replaced leader may have replied, and a worker takes "not found" as final
		return directory.Conversation{}, fmt.Errorf("%w: this node cannot tell whether the conversation has been created", directory.ErrUnavailable)
	}
	return directory.Conversation{}, notFound(id)
}

// Mirror returns the cache.
func (d *Directory) Mirror() kvcache.Mirror { return d.bucket }

// MarkStale marks the cache as possibly stale. Current then blocks until it has been reloaded.
func (d *Directory) MarkStale() { d.bucket.MarkStale() }

// ClearStale undoes MarkStale.
func (d *Directory) ClearStale() { d.bucket.ClearStale() }

// Current waits until the cache is up to date. The error wraps kvcache.ErrUnavailable.
func (d *Directory) Current(ctx context.Context) error { return d.bucket.Current(ctx) }

// ConfirmAll is like Confirm, for all conversations.
func (d *Directory) ConfirmAll(ctx context.Context) error { return d.bucket.Confirm(ctx) }

// Confirm waits until this node has seen every acknowledged change of the conversation. It
// needs a quorum.
func (d *Directory) Confirm(ctx context.Context, id status.ConversationID) error {
	return d.bucket.Confirm(ctx, string(id))
}

// Admits reports whether the user is the conversation's owner or a member. It returns false if
// the conversation does not exist. The error wraps directory.ErrUnavailable.
func (d *Directory) Admits(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	e, err := d.find(ctx, id, func(c directory.Conversation) bool { return c.Admits(user) })
	switch {
	case err != nil:
		return false, err
	case e.State == kvcache.Live && e.Value.Admits(user):
		return true, nil
	case d.bucket.IsCutOff(): // a client takes a denial as final, and would not try another node
		return false, fmt.Errorf("%w: this node cannot tell whether the user has been added", directory.ErrUnavailable)
	}
	return false, nil
}

// find returns the cached entry if it satisfies accept. Otherwise it checks the bucket, because
// another node may have just written the conversation. If that check fails, it falls back to
// the cached entry, or returns directory.ErrUnavailable if there has never been one.
func (d *Directory) find(ctx context.Context, id status.ConversationID, accept func(directory.Conversation) bool) (*entry, error) {
	if err := d.bucket.Current(ctx); err != nil {
		return nil, translateError(id, err)
	}
	e := d.bucket.Get(string(id))
	if e.State == kvcache.Live && accept(e.Value) {
		return e, nil
	}
	newer, err := d.bucket.Lookup(ctx, string(id))
	switch {
	case err == nil:
		return newer, nil
	case e.Revision > 0:
		return e, nil
	}
	return nil, translateError(id, err)
}

// Categories returns the default categories followed by the conversation's custom ones. The
// error wraps directory.ErrNotFound. Categories grant no access, so cached data is served even
// after a process stall, and publishers do not wait.
func (d *Directory) Categories(ctx context.Context, id status.ConversationID) ([]status.Category, error) {
	if e := d.bucket.Get(string(id)); e.State == kvcache.Live {
		return e.Value.AllCategories(), nil
	}
	c, err := d.Conversation(ctx, id)
	if err != nil {
		return nil, err
	}
	return c.AllCategories(), nil
}

// KnowsCategory reports whether Categories would return the category from memory.
func (d *Directory) KnowsCategory(id status.ConversationID, cat status.Category) bool {
	e := d.bucket.Get(string(id))
	return e.State == kvcache.Live && e.Value.HasCategory(cat)
}

// MayFindCategory reports whether FindCategory could find a category that is not in memory.
func (d *Directory) MayFindCategory(id status.ConversationID, cat status.Category) bool {
	return !d.singleWriter && !d.KnowsCategory(id, cat)
}

// FindCategory reports whether the conversation has the category, even if another node added it a
// moment ago. If it does, Categories returns it from then on. It may wait for the bucket's leader.
func (d *Directory) FindCategory(ctx context.Context, id status.ConversationID, cat status.Category) bool {
	e, err := d.find(ctx, id, func(c directory.Conversation) bool { return c.HasCategory(cat) })
	return err == nil && e.State == kvcache.Live && e.Value.HasCategory(cat)
}

// Remembers reports whether Categories would be served from memory.
func (d *Directory) Remembers(id status.ConversationID) bool {
	return d.singleWriter || d.bucket.Get(string(id)).State == kvcache.Live
}

// OfUser returns the first limit conversations, by id, that the user owns or is
// a member of. A limit of 0 or less means none. If another node has just announced a change, it
// catches up first. If that fails, it falls back to the cache, as find does.
func (d *Directory) OfUser(ctx context.Context, user status.UserID, limit int) (ids []status.ConversationID, err error) {
	if d.bucket.AwaitsWrite() {
		ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
		defer cancel()
		_ = d.bucket.Confirm(ctx)
	}
	d.bucket.Read(func(_ func(string) *entry, index kvcache.Index[directory.Conversation]) {
		all := index.(userIndex)[user]
		ids = slices.Clone(all[:min(max(limit, 0), len(all))])
	})
	return ids, nil
}

// List returns the owner's conversations sorted by id, or all conversations if owner is empty.
func (d *Directory) List(ctx context.Context, owner status.UserID) ([]directory.Conversation, error) {
	return d.Page(ctx, owner, "", math.MaxInt)
}

// Page returns up to limit of the conversations that List would return, starting after the
// given id.
func (d *Directory) Page(ctx context.Context, owner status.UserID, after status.ConversationID, limit int) ([]directory.Conversation, error) {
	return d.Search(ctx, directory.Search{Owner: owner}, after, limit)
}

// Search returns up to limit conversations that s selects, by id, after the given one.
func (d *Directory) Search(_ context.Context, s directory.Search, after status.ConversationID, limit int) ([]directory.Conversation, error) {
	user := cmp.Or(s.Owner, s.Member)
	matches := s.Matcher()
	if user == "" {
		return d.bucket.Find(string(after), limit, matches), nil
	}
	list := []directory.Conversation{}
	d.bucket.Read(func(get func(string) *entry, index kvcache.Index[directory.Conversation]) {
		ids := index.(userIndex)[user]
		start, found := slices.BinarySearch(ids, after)
		if found {
			start++
		}
		for _, id := range ids[start:] {
			if len(list) >= limit {
				return
			}
			if c := get(string(id)).Value; matches(c) {
				list = append(list, c)
			}
		}
	})
	return list, nil
}

func notFound(id status.ConversationID) error {
	return fmt.Errorf("%w: %q", directory.ErrNotFound, id)
}

// translateError maps kvcache errors to directory errors.
func translateError(id status.ConversationID, err error) error {
	switch {
	case errors.Is(err, kvcache.ErrConflict):
		return fmt.Errorf("%w: %q", directory.ErrConflict, id)
	case errors.Is(err, kvcache.ErrUnavailable):
		return fmt.Errorf("%w: %w", directory.ErrUnavailable, err)
	}
	return err
}

var (
	_ directory.CategoryFinder = (*Directory)(nil)
	_ directory.ReuseGuard     = (*Directory)(nil)
	_ directory.Searcher       = (*Directory)(nil)
)
