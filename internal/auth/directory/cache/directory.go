package cache

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/platform/lifecycle"
	"github.com/statuswire/statuswire/status"
)

// Source is an external directory. Its methods are called concurrently and must return when ctx
// is done.
type Source interface {
	// Lookup runs the query. Errors are treated as transient.
	Lookup(ctx context.Context, q directory.Query) (directory.Reply, error)
	// OfUser returns up to limit conversations of the user, or directory.ErrExternal if the
	// source cannot list them.
	OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error)
}

// Directory is a cache in front of a Source. It is safe for concurrent use.
type Directory struct {
	source Source
	opts   Options

	tasks     lifecycle.Group // requests to the source
	listeners []func(directory.Change)

	mu      sync.Mutex // guards the fields below
	replies replyCache
	flights map[directory.Query]*flight
}

// flight is a lookup in progress. reply and err are valid once done is closed.
type flight struct {
	keys  indexKeys
	began time.Time
	done  chan struct{}
	reply directory.Reply
	err   error
}

// New returns a Directory.
func New(source Source, opts Options) (*Directory, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("directory: %w", err)
	}
	opts = opts.withDefaults()
	return &Directory{source: source, opts: opts, replies: newReplyCache(opts), flights: map[directory.Query]*flight{}}, nil
}

// Stop cancels the lookups in flight and waits for them. Later lookups fail with
// directory.ErrUnavailable. It is safe to call twice.
func (d *Directory) Stop(context.Context) error {
	d.tasks.Stop()
	return nil
}

// OnChange registers f to be called for every change, after the affected entries have been
// invalidated. Call it before the source starts reporting changes.
func (d *Directory) OnChange(f func(directory.Change)) { d.listeners = append(d.listeners, f) }

// Changed invalidates the affected entries and notifies the listeners.
func (d *Directory) Changed(c directory.Change) {
	changed := keysOf(directory.Query(c))
	d.mu.Lock()
	d.replies.invalidate(c)
	for q, f := range d.flights {
		sameConversation := c.Conversation != "" && changed.conversation == f.keys.conversation
		sameUser := c.User != "" && changed.user == f.keys.user
		if c.Everything() || sameConversation || sameUser {
			delete(d.flights, q) // its reply may predate the change
		}
	}
	d.mu.Unlock()
	for _, f := range d.listeners {
		f(c)
	}
}

// Admits reports whether the user may access the conversation. The error wraps
// directory.ErrUnavailable.
func (d *Directory) Admits(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	if user == "" {
		return false, nil // an empty user would make this an existence query
	}
	a, err := d.lookup(ctx, directory.Query{Conversation: id, User: user})
	return a.OK, err
}

// AdmitsUncached is like Admits but bypasses the cache and any lookup in flight.
// Options.LastGood still applies if the source fails.
func (d *Directory) AdmitsUncached(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	if user == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.opts.Timeout)
	defer cancel()
	q := directory.Query{Conversation: id, User: user}
	a, err := d.source.Lookup(ctx, q)
	switch {
	case err != nil && d.canServeOnError(q):
		return true, nil
	case err != nil:
		return false, unavailable(err)
	case !a.OK:
		d.Changed(directory.Change{User: user}) // invalidate any cached positive entry
	}
	return a.OK, nil
}

// Categories returns the default categories followed by the conversation's custom ones. The
// error wraps directory.ErrNotFound or directory.ErrUnavailable.
func (d *Directory) Categories(ctx context.Context, id status.ConversationID) ([]status.Category, error) {
	a, err := d.lookup(ctx, directory.Query{Conversation: id})
	switch {
	case d.opts.AcceptUnknown && (err != nil || !a.OK):
		return status.DefaultCategories(), nil
	case err != nil:
		return nil, err
	case !a.OK:
		return nil, fmt.Errorf("%w: %q", directory.ErrNotFound, id)
	}
	return directory.Conversation{Categories: a.Categories}.AllCategories(), nil
}

// KnowsCategory reports whether Categories would return the category without querying the
// source, even in the background.
func (d *Directory) KnowsCategory(id status.ConversationID, cat status.Category) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.replies.get(directory.Query{Conversation: id})
	switch {
	case !known || !d.isFresh(m):
		return false
	case !m.reply.OK:
		return d.opts.AcceptUnknown && directory.Conversation{}.HasCategory(cat)
	}
	return directory.Conversation{Categories: m.reply.Categories}.HasCategory(cat)
}

// Remembers reports whether Categories would return from the cache, without waiting for the
// source.
func (d *Directory) Remembers(id status.ConversationID) bool {
	q := directory.Query{Conversation: id}
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.replies.get(q)
	return known && (d.isFresh(m) || d.canServeStale(q, m))
}

// Timeout returns the limit of one lookup.
func (d *Directory) Timeout() time.Duration { return d.opts.Timeout }

// ask asks the source, and neither reads nor changes the cache. The error wraps directory.ErrUnavailable.
func (d *Directory) ask(ctx context.Context, q directory.Query) (directory.Reply, error) {
	ctx, cancel := context.WithTimeout(ctx, d.opts.Timeout)
	defer cancel()
	reply, err := d.source.Lookup(ctx, q)
	if err != nil {
		return directory.Reply{}, unavailable(err)
	}
	return reply, nil
}

// OfUser returns up to limit conversations of the user. The result is not cached.
func (d *Directory) OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error) {
	ctx, cancel := context.WithTimeout(ctx, d.opts.Timeout)
	defer cancel()
	ids, err := d.source.OfUser(ctx, user, limit)
	if err != nil && !errors.Is(err, directory.ErrExternal) {
		err = unavailable(err)
	}
	return ids, err
}

func (d *Directory) lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	return d.lookupWith(ctx, q, true)
}

func (d *Directory) lookupWith(ctx context.Context, q directory.Query, acceptStale bool) (directory.Reply, error) {
	d.mu.Lock()
	m, known := d.replies.get(q)
	if known && d.isFresh(m) {
		d.mu.Unlock()
		return m.reply, nil
	}
	serveStale := acceptStale && known && d.canServeStale(q, m)
	f := d.joinFlight(q, serveStale)
	d.mu.Unlock()
	if f == nil {
		return directory.Reply{}, unavailable(errors.New("it is not running"))
	}
	if serveStale {
		return m.reply, nil
	}
	select {
	case <-f.done:
	case <-ctx.Done():
		return directory.Reply{}, unavailable(ctx.Err())
	}
	if f.err == nil {
		return f.reply, nil
	}
	if d.canServeOnError(q) {
		return directory.Reply{OK: true}, nil
	}
	return directory.Reply{}, unavailable(f.err)
}

func unavailable(err error) error { return fmt.Errorf("%w: %w", directory.ErrUnavailable, err) }

// isFresh reports whether an entry can be served without querying the source. d.mu must be
// held.
func (d *Directory) isFresh(m entry) bool {
	age := time.Since(m.requestedAt)
	switch {
	case m.stale:
		return false
	case !m.reply.OK:
		return age < d.opts.Negative
	case m.reply.TTL > 0:
		return age < min(m.reply.TTL, d.opts.Positive)
	}
	return age < d.opts.Positive
}

// canServeStale reports whether an expired existence entry may be served while it is refreshed,
// so that publishing does not block.
func (d *Directory) canServeStale(q directory.Query, m entry) bool {
	return q.User == "" && m.reply.OK && time.Since(m.requestedAt) < d.opts.Known
}

// HasLastGood reports whether Admits would return true if the source failed.
func (d *Directory) HasLastGood(id status.ConversationID, user status.UserID) bool {
	return d.canServeOnError(directory.Query{Conversation: id, User: user})
}

// canServeOnError reports whether a positive entry for q is younger than Options.LastGood and
// has not been invalidated by a specific change.
func (d *Directory) canServeOnError(q directory.Query) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.replies.get(q)
	return known && m.reply.OK && time.Since(m.requestedAt) < d.opts.LastGood
}

// joinFlight returns the lookup in progress for q, starting one if necessary. Unless acceptOld is set, it
// joins none whose reply has already expired. It returns nil after Stop. d.mu must be held.
func (d *Directory) joinFlight(q directory.Query, acceptOld bool) *flight {
	if f := d.flights[q]; f != nil && (acceptOld || time.Since(f.began) < d.opts.Positive) {
		return f
	}
	f := &flight{keys: keysOf(q), began: time.Now(), done: make(chan struct{})}
	if !d.tasks.Go(func() { d.runFlight(q, f) }) { // exits with the reply, or on Stop
		return nil
	}
	d.flights[q] = f
	return f
}

// runFlight queries the source and caches the reply, unless a change arrived in the meantime.
func (d *Directory) runFlight(q directory.Query, f *flight) {
	ctx, cancel := context.WithTimeout(d.tasks.Context(), d.opts.Timeout)
	defer cancel()
	f.reply, f.err = d.source.Lookup(ctx, q)
	if f.err == nil {
		f.reply.Categories, f.err = customCategories(f.reply.Categories)
	}
	defer close(f.done) // after the reply is cached
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.flights[q] != f {
		return
	}
	delete(d.flights, q)
	if f.err == nil {
		d.replies.put(q, entry{reply: f.reply, requestedAt: f.began})
	}
}

// customCategories removes defaults and duplicates from the categories that the source
// reported, and validates the rest by the rules of the built-in directory.
func customCategories(reported []status.Category) ([]status.Category, error) {
	defaults := status.DefaultCategories()
	var custom []status.Category
	for _, c := range reported {
		if _, err := status.ParseCategory(string(c)); err != nil {
			return nil, err
		}
		if !slices.Contains(defaults, c) && !slices.Contains(custom, c) {
			custom = append(custom, c)
		}
		if len(custom) > directory.MaxCustomCategories {
			return nil, fmt.Errorf("more than %d custom categories", directory.MaxCustomCategories)
		}
	}
	return custom, nil
}
