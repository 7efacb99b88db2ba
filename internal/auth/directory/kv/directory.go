package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/store/kvcache"
	"github.com/statuswire/statuswire/status"
)

// Directory is the directory in a JetStream key-value bucket. Safe for
// concurrent use.
type Directory struct {
	bucket       *kvcache.Bucket[directory.Conversation]
	singleWriter bool // nobody else writes to the bucket: all conversations are in memory
}

// New returns a directory on the bucket "directory", which nc may read and write.
// It starts nothing. The connection stays the caller's.
func New(nc *nats.Conn, opts Options) *Directory {
	return &Directory{kvcache.New(nc, bucketName, codec(), newUserIndex, opts), opts.Peers == nil}
}

// Start loads the bucket and returns when the view is whole. It tries for as
// long as ctx and LoadTimeout allow. A directory is started once.
func (d *Directory) Start(ctx context.Context) error {
	if err := d.bucket.Start(ctx); err != nil {
		return fmt.Errorf("directory: %w", err)
	}
	return nil
}

// Stop ends the watch and the notices. It returns when every goroutine has
// ended, or with ctx's error before. Stopping twice or without Start is fine.
// Look-ups go on to answer from what was last known; Ready says so.
func (d *Directory) Stop(ctx context.Context) error {
	if err := d.bucket.Stop(ctx); err != nil {
		return fmt.Errorf("directory: %w", err)
	}
	return nil
}

// Ready is nil while the view follows the bucket. Otherwise look-ups still
// answer what was last known, and the error says why and since when.
func (d *Directory) Ready() error {
	if err := d.bucket.Ready(); err != nil {
		return fmt.Errorf("directory: %w", err)
	}
	return nil
}

// OnChange has f called for every change that is seen after Start's load: in
// order, from one goroutine for all listeners. The view shows the change
// already. Call it before Start.
func (d *Directory) OnChange(f func(directory.Change)) {
	d.bucket.OnChange(func(key string) { f(directory.Change{Conversation: status.ConversationID(key)}) })
}

// Conversation returns what there is. The error wraps directory.ErrNotFound, as for an
// entry that cannot be read, or directory.ErrUnavailable.
func (d *Directory) Conversation(ctx context.Context, id status.ConversationID) (directory.Conversation, error) {
	e, err := d.find(ctx, id, func(directory.Conversation) bool { return true })
	switch {
	case err != nil:
		return directory.Conversation{}, err
	case e.State != kvcache.Live:
		return directory.Conversation{}, notFound(id)
	}
	return e.Value, nil
}

// Doubt says that something may have been missed: Current waits until all is loaded anew.
func (d *Directory) MarkStale() { d.bucket.MarkStale() }

// Trust takes Doubt back.
func (d *Directory) ClearStale() { d.bucket.ClearStale() }

// Current returns when what is known is not older than a moment. The error wraps
// kvcache.ErrUnavailable.
func (d *Directory) Current(ctx context.Context) error { return d.bucket.Current(ctx) }

// Confirm returns when this node knows every acknowledged change of the conversation. It needs a
// quorum.
func (d *Directory) Confirm(ctx context.Context, id status.ConversationID) error {
	return d.bucket.Confirm(ctx, string(id))
}

// Admits tells whether the user owns the conversation or is a member of it. One that
// is not there admits nobody. The error wraps directory.ErrUnavailable.
func (d *Directory) Admits(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	e, err := d.find(ctx, id, func(c directory.Conversation) bool { return c.Admits(user) })
	return err == nil && e.State == kvcache.Live && e.Value.Admits(user), err
}

// find returns what the view holds, if there is a conversation that will do. Otherwise
// somebody may have written one a moment ago on another server of the cluster. While
// nobody can tell, what was seen last holds, and what was never seen is unavailable.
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

// Categories returns the categories that the conversation has: the default ones, then
// its own. The error wraps directory.ErrNotFound. They let nobody in, so what was seen last
// is good enough, also when the process stood still: services need not wait.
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

// Remembers tells whether Categories answers from memory.
func (d *Directory) Remembers(id status.ConversationID) bool {
	return d.singleWriter || d.bucket.Get(string(id)).State == kvcache.Live
}

// OfUser returns the first limit conversations, by id, that the user owns or is
// a member of. A limit of 0 or less means none.
func (d *Directory) OfUser(_ context.Context, user status.UserID, limit int) (ids []status.ConversationID, err error) {
	d.bucket.Read(func(_ func(string) *entry, index kvcache.Index[directory.Conversation]) {
		all := index.(userIndex)[user]
		ids = slices.Clone(all[:min(max(limit, 0), len(all))])
	})
	return ids, nil
}

// List returns the conversations of owner by id; all of them when owner is empty.
func (d *Directory) List(ctx context.Context, owner status.UserID) ([]directory.Conversation, error) {
	return d.Page(ctx, owner, "", math.MaxInt)
}

// Page returns up to limit conversations of List whose id comes after the given one.
func (d *Directory) Page(ctx context.Context, owner status.UserID, after status.ConversationID, limit int) ([]directory.Conversation, error) {
	return d.Search(ctx, directory.Search{Owner: owner}, after, limit)
}

// Search returns up to limit conversations that s selects, by id, after the given one.
func (d *Directory) Search(_ context.Context, s directory.Search, after status.ConversationID, limit int) ([]directory.Conversation, error) {
	user, matches := cmp.Or(s.Owner, s.Member), s.Matcher()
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

// WasDeleted tells whether there was a conversation of that id that is deleted
// now, so that something of it may still lie about.
func (d *Directory) WasDeleted(_ context.Context, id status.ConversationID) (bool, error) {
	e := d.bucket.Get(string(id))
	return e.State == kvcache.Absent && e.Revision > 0, nil
}

func notFound(id status.ConversationID) error {
	return fmt.Errorf("%w: %q", directory.ErrNotFound, id)
}

// translated says what the bucket's errors are to a directory.
func translateError(id status.ConversationID, err error) error {
	switch {
	case errors.Is(err, kvcache.ErrConflict):
		return fmt.Errorf("%w: %q", directory.ErrConflict, id)
	case errors.Is(err, kvcache.ErrUnavailable):
		return fmt.Errorf("%w: %w", directory.ErrUnavailable, err)
	}
	return err
}
