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
	Ask(ctx context.Context, q directory.Question) (directory.Answer, error)
	// OfUser returns the first limit conversations of the user; directory.ErrElsewhere
	// when the source cannot tell.
	OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error)
}

// Directory answers for a Source. Safe for concurrent use.
type Directory struct {
	source Source
	opts   Options

	tasks   lifecycle.Group // requests to the source
	changed []func(directory.Change)

	mu      sync.Mutex // guards what follows
	hearing bool
	answers answers
	flights map[directory.Question]*flight
}

// flight is a question under way. answer and err are there when done is closed.
type flight struct {
	keys   keys
	done   chan struct{}
	answer directory.Answer
	err    error
}

// New returns a Directory. Changes count as not heard until Hearing says so.
func New(source Source, opts Options) (*Directory, error) {
	if err := opts.Validate(); err != nil {
		return nil, fmt.Errorf("directory: %w", err)
	}
	opts = opts.withDefaults()
	return &Directory{source: source, opts: opts, answers: newAnswers(opts), flights: map[directory.Question]*flight{}}, nil
}

// Stop ends the questions under way and returns when they have ended. What is asked
// then is answered with directory.ErrUnavailable. Stopping twice is fine.
func (d *Directory) Stop(context.Context) error {
	d.tasks.Stop()
	return nil
}

// OnChange has f called for every change, when the answers of before are forgotten
// already. Call it before the source begins to tell of changes.
func (d *Directory) OnChange(f func(directory.Change)) { d.changed = append(d.changed, f) }

// Changed forgets what the change is about, and tells the listeners.
func (d *Directory) Changed(c directory.Change) {
	changed := keysOf(directory.Question(c))
	d.mu.Lock()
	d.answers.forget(c)
	for q, f := range d.flights {
		if c.Everything() || c.Conversation != "" && changed.conversation == f.keys.conversation || c.User != "" && changed.user == f.keys.user {
			delete(d.flights, q) // it may have been answered before the change
		}
	}
	d.mu.Unlock()
	for _, f := range d.changed {
		f(c)
	}
}

// Hearing says whether the source tells of changes from now on.
func (d *Directory) Hearing(yes bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hearing = yes
}

// Admits tells whether the user may see the conversation. The error wraps
// directory.ErrUnavailable.
func (d *Directory) Admits(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	if user == "" {
		return false, nil // without a user it would be another question
	}
	a, err := d.answer(ctx, directory.Question{Conversation: id, User: user})
	return a.Yes, err
}

// AdmitsNow is Admits without the cache, and without joining a question that was asked earlier.
// Options.LastGood still applies if the source fails.
func (d *Directory) AdmitsNow(ctx context.Context, id status.ConversationID, user status.UserID) (bool, error) {
	if user == "" {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.opts.Timeout)
	defer cancel()
	q := directory.Question{Conversation: id, User: user}
	a, err := d.source.Ask(ctx, q)
	switch {
	case err != nil && d.stillGood(q):
		return true, nil
	case err != nil:
		return false, unavailable(err)
	case !a.Yes:
		d.Changed(directory.Change{User: user}) // a cached yes is wrong
	}
	return a.Yes, nil
}

// Categories returns the categories that the conversation has: the default ones, then
// its own. The error wraps directory.ErrNotFound or directory.ErrUnavailable.
func (d *Directory) Categories(ctx context.Context, id status.ConversationID) ([]status.Category, error) {
	a, err := d.answer(ctx, directory.Question{Conversation: id})
	switch {
	case d.opts.AcceptUnknown && (err != nil || !a.Yes):
		return status.DefaultCategories(), nil
	case err != nil:
		return nil, err
	case !a.Yes:
		return nil, fmt.Errorf("%w: %q", directory.ErrNotFound, id)
	}
	return directory.Conversation{Categories: a.Categories}.AllCategories(), nil
}

// KnowsCategory reports whether Categories would return the category without asking the source,
// not even in the background.
func (d *Directory) KnowsCategory(id status.ConversationID, cat status.Category) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.answers.get(directory.Question{Conversation: id})
	switch {
	case !known || !d.fresh(m):
		return false
	case !m.answer.Yes:
		return d.opts.AcceptUnknown && directory.Conversation{}.HasCategory(cat)
	}
	return directory.Conversation{Categories: m.answer.Categories}.HasCategory(cat)
}

// Remembers tells whether Categories answers without asking the source first.
func (d *Directory) Remembers(id status.ConversationID) bool {
	q := directory.Question{Conversation: id}
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.answers.get(q)
	return known && (d.fresh(m) || d.stillKnown(q, m))
}

// Exists asks the source whether there is such a conversation, whatever it has said before,
// which is forgotten. The error wraps directory.ErrUnavailable.
func (d *Directory) Exists(ctx context.Context, id status.ConversationID) (bool, error) {
	d.Changed(directory.Change{Conversation: id})
	a, err := d.answer(ctx, directory.Question{Conversation: id})
	return a.Yes, err
}

// OfUser returns the first limit conversations of the user. It is asked of the source
// each time.
func (d *Directory) OfUser(ctx context.Context, user status.UserID, limit int) ([]status.ConversationID, error) {
	ctx, cancel := context.WithTimeout(ctx, d.opts.Timeout)
	defer cancel()
	ids, err := d.source.OfUser(ctx, user, limit)
	if err != nil && !errors.Is(err, directory.ErrElsewhere) {
		err = unavailable(err)
	}
	return ids, err
}

func (d *Directory) answer(ctx context.Context, q directory.Question) (directory.Answer, error) {
	d.mu.Lock()
	m, known := d.answers.get(q)
	if known && d.fresh(m) {
		d.mu.Unlock()
		return m.answer, nil
	}
	f := d.flight(q)
	later := known && d.stillKnown(q, m)
	d.mu.Unlock()
	if f == nil {
		return directory.Answer{}, unavailable(errors.New("it is not running"))
	}
	if later {
		return m.answer, nil
	}
	select {
	case <-f.done:
	case <-ctx.Done():
		return directory.Answer{}, unavailable(ctx.Err())
	}
	if f.err == nil {
		return f.answer, nil
	}
	if d.stillGood(q) {
		return directory.Answer{Yes: true}, nil
	}
	return directory.Answer{}, unavailable(f.err)
}

func unavailable(err error) error { return fmt.Errorf("%w: %w", directory.ErrUnavailable, err) }

// fresh is true for an answer that may be given without asking. Called with d.mu held.
func (d *Directory) fresh(m remembered) bool {
	age := time.Since(m.said)
	switch {
	case m.old:
		return false
	case !m.answer.Yes:
		return age < d.opts.Negative
	case m.answer.TTL > 0:
		return age < min(m.answer.TTL, d.opts.Heard)
	case d.hearing:
		return age < d.opts.Heard
	}
	return age < d.opts.Unheard
}

// stillKnown is true for a conversation that existed lately: publishing to it waits for
// nobody.
func (d *Directory) stillKnown(q directory.Question, m remembered) bool {
	return q.User == "" && m.answer.Yes && time.Since(m.said) < d.opts.Known
}

// stillGood is true when the user could see the conversation lately, by Options.LastGood,
// and no change of it was heard since.
func (d *Directory) stillGood(q directory.Question) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	m, known := d.answers.get(q)
	return known && m.answer.Yes && time.Since(m.said) < d.opts.LastGood
}

// flight returns the question under way, which it asks if nobody does. It is nil when
// all has stopped. Called with d.mu held.
func (d *Directory) flight(q directory.Question) *flight {
	if f := d.flights[q]; f != nil {
		return f
	}
	f := &flight{keys: keysOf(q), done: make(chan struct{})}
	if !d.tasks.Go(func() { d.fly(q, f) }) { // ends with the answer, or with Stop
		return nil
	}
	d.flights[q] = f
	return f
}

// fly asks the source. The answer is remembered unless a change came in between.
func (d *Directory) fly(q directory.Question, f *flight) {
	ctx, cancel := context.WithTimeout(d.tasks.Context(), d.opts.Timeout)
	defer cancel()
	said := time.Now()
	f.answer, f.err = d.source.Ask(ctx, q)
	if f.err == nil {
		f.answer.Categories, f.err = own(f.answer.Categories)
	}
	defer close(f.done) // when it is remembered
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.flights[q] != f {
		return
	}
	delete(d.flights, q)
	if f.err == nil {
		d.answers.put(q, remembered{answer: f.answer, said: said})
	}
}

// own is what the source says without the default categories, which every conversation
// has, and held to the rules that the directory in the server has.
func own(said []status.Category) ([]status.Category, error) {
	defaults := status.DefaultCategories()
	var own []status.Category
	for _, c := range said {
		if _, err := status.ParseCategory(string(c)); err != nil {
			return nil, err
		}
		if !slices.Contains(defaults, c) && !slices.Contains(own, c) {
			own = append(own, c)
		}
		if len(own) > directory.MaxOwnCategories {
			return nil, fmt.Errorf("more than %d custom categories", directory.MaxOwnCategories)
		}
	}
	return own, nil
}
