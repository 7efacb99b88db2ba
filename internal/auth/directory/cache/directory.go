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

// Source is a team's own directory. The methods are called from many goroutines, and
// give up when ctx ends.
type Source interface {
	// Ask answers the question. An error counts as passing.
	Lookup(ctx context.Context, q directory.Query) (directory.Reply, error)
	// OfUser returns the first limit conversations of the user; directory.ErrElsewhere
	// when the source cannot tell.
	OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error)
}

// Directory answers for a Source. Safe for concurrent use.
type Directory struct {
	source Source
	opts   Options

	tasks     lifecycle.Group // requests to the source
	listeners []func(directory.Change)

	mu       sync.Mutex // guards what follows
	watching bool
	replies  replyCache
	flights  map[directory.Query]*flight
}

// flight is a question under way. answer and err are there when done is closed.
type flight struct {
	keys  indexKeys
	done  chan struct{}
	reply directory.Reply
	err   error
}

// New returns a Directory. Changes count as not heard until Hearing says so.
func New(source Source, opts Options) (*Directory, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("directory: %w", err)
	}
	opts = opts.withDefaults()
	return &Directory{source: source, opts: opts, replies: newReplyCache(opts), flights: map[directory.Query]*flight{}}, nil
}

// Stop ends the questions under way and returns when they have ended. What is asked
// then is answered with directory.ErrUnavailable. Stopping twice is fine.
func (d *Directory) Stop(context.Context) error {
	d.tasks.Stop()
	return nil
}

// OnChange has f called for every change, when the answers of before are forgotten
// already. Call it before the source begins to tell of changes.
func (d *Directory) OnChange(f func(directory.Change)) { d.listeners = append(d.listeners, f) }

// Changed forgets what the change is about, and tells the listeners.
func (d *Directory) Changed(c directory.Change) {
	changed := keysOf(directory.Query(c))
	d.mu.Lock()
	d.replies.invalidate(c)
	for q, f := range d.flights {
		if c.Everything() || c.Conversation != "" && changed.conversation == f.keys.conversation || c.User != "" && changed.user == f.keys.user {
			delete(d.flights, q) // it may have been answered before the change
		}
	}
	d.mu.Unlock()
	for _, f := range d.listeners {
		f(c)
	}
}

// Hearing says whether the source tells of changes from now on.
func (d *Directory) SetWatching(watching bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.watching = watching
}

// Admits tells whether the user may see the conversation. The error wraps
// directory.ErrUnavailable.
func (d *Directory) Admits(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	if user == "" {
		return false, nil // without a user it would be another question
	}
	a, err := d.lookup(ctx, directory.Query{Conversation: id, User: user})
	return a.OK, err
}

// AdmitsNow is Admits without the cache, and without joining a question that was asked earlier.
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
		d.Changed(directory.Change{User: user}) // a cached yes is wrong
	}
	return a.OK, nil
}

// Categories returns the categories that the conversation has: the default ones, then
// its own. The error wraps directory.ErrNotFound or directory.ErrUnavailable.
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

// KnowsCategory reports whether Categories would return the category without asking the source,
// not even in the background.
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

// Remembers tells whether Categories answers without asking the source first.
func (d *Directory) Remembers(id status.ConversationID) bool {
	q := directory.Query{Conversation: id}
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.replies.get(q)
	return known && (d.isFresh(m) || d.canServeStale(q, m))
}

// Exists asks the source whether there is such a conversation, whatever it has said before,
// which is forgotten. The error wraps directory.ErrUnavailable.
func (d *Directory) Exists(ctx context.Context, id status.ConversationID) (bool, error) {
	d.Changed(directory.Change{Conversation: id})
	a, err := d.lookup(ctx, directory.Query{Conversation: id})
	return a.OK, err
}

// OfUser returns the first limit conversations of the user. It is asked of the source
// each time.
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
	d.mu.Lock()
	m, known := d.replies.get(q)
	if known && d.isFresh(m) {
		d.mu.Unlock()
		return m.reply, nil
	}
	f := d.joinFlight(q)
	serveStale := known && d.canServeStale(q, m)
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

// fresh is true for an answer that may be given without asking. Called with d.mu held.
func (d *Directory) isFresh(m entry) bool {
	age := time.Since(m.requestedAt)
	switch {
	case m.stale:
		return false
	case !m.reply.OK:
		return age < d.opts.Negative
	case m.reply.TTL > 0:
		return age < min(m.reply.TTL, d.opts.Heard)
	case d.watching:
		return age < d.opts.Heard
	}
	return age < d.opts.Unheard
}

// stillKnown is true for a conversation that existed lately: publishing to it waits for
// nobody.
func (d *Directory) canServeStale(q directory.Query, m entry) bool {
	return q.User == "" && m.reply.OK && time.Since(m.requestedAt) < d.opts.Known
}

// stillGood is true when the user could see the conversation lately, by Options.LastGood,
// and no change of it was heard since.
func (d *Directory) canServeOnError(q directory.Query) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.replies.get(q)
	return known && m.reply.OK && time.Since(m.requestedAt) < d.opts.LastGood
}

// flight returns the question under way, which it asks if nobody does. It is nil when
// all has stopped. Called with d.mu held.
func (d *Directory) joinFlight(q directory.Query) *flight {
	if f := d.flights[q]; f != nil {
		return f
	}
	f := &flight{keys: keysOf(q), done: make(chan struct{})}
	if !d.tasks.Go(func() { d.runFlight(q, f) }) { // ends with the answer, or with Stop
		return nil
	}
	d.flights[q] = f
	return f
}

// fly asks the source. The answer is remembered unless a change came in between.
func (d *Directory) runFlight(q directory.Query, f *flight) {
	ctx, cancel := context.WithTimeout(d.tasks.Context(), d.opts.Timeout)
	defer cancel()
	requestedAt := time.Now()
	f.reply, f.err = d.source.Lookup(ctx, q)
	if f.err == nil {
		f.reply.Categories, f.err = customCategories(f.reply.Categories)
	}
	defer close(f.done) // when it is remembered
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.flights[q] != f {
		return
	}
	delete(d.flights, q)
	if f.err == nil {
		d.replies.put(q, entry{reply: f.reply, requestedAt: requestedAt})
	}
}

// own is what the source says without the default categories, which every conversation
// has, and held to the rules that the directory in the server has.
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
