package external

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/cache"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

// An external directory can drop an id and give it to others (ADR 0062). Every reply passes through ownerWatch before
// anything relies on it. An id that was missing, and returns with none of its users, has been passed on: what it
// has stored is hidden until those users have the id again.

// maxQueuedChecks limits the notified conversations that wait for a lookup.
const maxQueuedChecks = 10_000

// OwnerRecords stores one record for an id. *revocation.List implements it.
type OwnerRecords interface {
	Owners(status.ConversationID) string
	ReplaceOwners(ctx context.Context, c status.ConversationID, old, next string) (bool, error)
}

// OwnerDeps holds the dependencies of WatchOwners. All are required.
type OwnerDeps struct {
	Records OwnerRecords
	// Now returns a cutoff that covers everything that is stored.
	Now func(context.Context) (cutoff.Cutoff, error)
	// EndLinks ends the links that a conversation has now.
	EndLinks func(context.Context, status.ConversationID) error
}

// ownerWatch is a cache.Source. It only passes the replies on until it has its dependencies.
type ownerWatch struct {
	cache.Source
	deps       OwnerDeps
	generation func(status.ConversationID) string
	log        *slog.Logger
	seen       seenUsers
	notified   chan status.ConversationID
	parsed     sync.Map // parsedPeriods by id, for the few ids that have some
}

type parsedPeriods struct {
	text, generation string
	periods          *cutoff.Periods
}

func newOwnerWatch(source cache.Source, generation func(status.ConversationID) string, log *slog.Logger) *ownerWatch {
	w := &ownerWatch{Source: source, generation: generation, log: log, notified: make(chan status.ConversationID, maxQueuedChecks)}
	w.seen.conversations = map[status.ConversationID]seenConversation{}
	return w
}

// WatchOwners makes the directory notice ids that are passed on. Call it before the first lookup. It does nothing with
// cache.Options.AcceptUnknown, where an id that is missing may be in use.
func (d *Directory) WatchOwners(deps OwnerDeps) {
	if d.acceptsUnknown {
		return
	}
	d.owners.deps = deps
	d.tasks.Go(d.checkNotified) // exits on Stop
}

// Periods returns the earlier periods of an id, or nil if nothing is hidden. It does not block, and returns the same
// pointer until they change.
func (d *Directory) Periods(c status.ConversationID) *cutoff.Periods {
	w := d.owners
	if w.deps.Records == nil {
		return nil
	}
	text := w.deps.Records.Owners(c)
	if text == "" {
		return nil
	}
	generation := w.generation(c)
	if v, ok := w.parsed.Load(c); ok {
		if p := v.(parsedPeriods); p.text == text && p.generation == generation {
			return p.periods
		}
		w.parsed.Delete(c)
	}
	periods := parseOwners(text, generation).periods()
	if periods != nil {
		w.parsed.Store(c, parsedPeriods{text, generation, periods})
	}
	return periods
}

// noteChange has a notified conversation and its known users looked up, even if nobody has it open.
func (w *ownerWatch) noteChange(change directory.Change) {
	if len(w.seen.members(change.Conversation, w.generation(change.Conversation))) == 0 {
		return
	}
	select {
	case w.notified <- change.Conversation:
	default:
	}
}

func (d *Directory) checkNotified() {
	for {
		select {
		case c := <-d.owners.notified:
			_, _ = d.Categories(d.tasks.Context(), c) // Lookup sees the replies
			for _, u := range d.owners.seen.members(c, d.Generation(c)) {
				_, _ = d.Admits(d.tasks.Context(), c, u)
			}
		case <-d.tasks.Done():
			return
		}
	}
}

// Lookup implements cache.Source. A yes fails if it is not known whose data it would open.
func (w *ownerWatch) Lookup(ctx context.Context, q directory.Query) (directory.Reply, error) {
	reply, err := w.Source.Lookup(ctx, q)
	if err != nil || w.deps.Records == nil {
		return reply, err
	}
	c := q.Conversation
	if !reply.OK {
		if err := w.noteDenial(ctx, q); err != nil {
			w.log.Warn("failed to record whether a conversation has left the directory", "conversation", string(c), "error", err)
		}
		return reply, nil
	}
	if err := w.update(ctx, c, func(r ownersRecord) (ownersRecord, error) { return w.afterYes(ctx, q, r) }); err != nil {
		return directory.Reply{}, err
	}
	if q.User != "" {
		w.seen.admit(c, w.generation(c), q.User)
	}
	return reply, nil
}

// noteDenial records that a conversation is missing. If a member is denied, it asks whether that is the reason.
func (w *ownerWatch) noteDenial(ctx context.Context, q directory.Query) error {
	c := q.Conversation
	if q.User != "" {
		if !w.seen.deny(c, q.User) {
			return nil
		}
		if reply, err := w.Source.Lookup(ctx, directory.Query{Conversation: c}); err != nil || reply.OK {
			return err
		}
	}
	return w.update(ctx, c, func(r ownersRecord) (ownersRecord, error) {
		return r.gone(w.seen.members(c, r.Generation), time.Now()), nil
	})
}

func (w *ownerWatch) update(ctx context.Context, c status.ConversationID, change func(ownersRecord) (ownersRecord, error)) error {
	for {
		text := w.deps.Records.Owners(c)
		before := parseOwners(text, w.generation(c))
		after, err := change(before)
		if err != nil || after.String() == before.String() {
			return err
		}
		if isReplaced, err := w.deps.Records.ReplaceOwners(ctx, c, text, after.String()); isReplaced || err != nil {
			return err
		}
	}
}

// afterYes decides who has an id that the directory has just affirmed.
func (w *ownerWatch) afterYes(ctx context.Context, q directory.Query, r ownersRecord) (ownersRecord, error) {
	wasGone := !r.GoneAt.IsZero()
	isUnremarkable := len(r.Earlier) == 0 || q.User == "" && len(r.Users) > 0
	if !wasGone && isUnremarkable {
		return r, nil
	}
	switch remains, err := w.admitsAny(ctx, q, r.Users); {
	case err != nil:
		return r, err
	case remains:
		return r.joined(q.User).back(), nil
	}
	returning, err := w.returningUsers(ctx, q, r)
	if err != nil {
		return r, err
	}
	if !wasGone && returning == nil { // the members have changed
		return r.joined(q.User), nil
	}
	if len(r.Users) > 0 {
		if err := w.deps.EndLinks(ctx, q.Conversation); err != nil {
			return r, err
		}
	}
	end, err := w.deps.Now(ctx)
	if err != nil {
		return r, err
	}
	w.log.Warn("the directory has given a conversation's id to other users, who do not see what it has stored for the others",
		"conversation", string(q.Conversation), "returned", returning != nil)
	return r.passedTo(returning.with(q.User), end), nil
}

// returningUsers returns those of the newest hidden period that the directory admits again, or nil.
func (w *ownerWatch) returningUsers(ctx context.Context, q directory.Query, r ownersRecord) (users, error) {
	for _, p := range slices.Backward(r.Earlier) {
		if !p.IsHidden {
			continue
		}
		if isBack, err := w.admitsAny(ctx, q, p.Users); isBack || err != nil {
			return p.Users, err
		}
	}
	return nil, nil
}

// admitsAny reports whether one of the users has the conversation. The directory has just affirmed q.
func (w *ownerWatch) admitsAny(ctx context.Context, q directory.Query, all users) (bool, error) {
	if all.has(q.User) {
		return true, nil
	}
	for _, u := range all {
		if reply, err := w.Source.Lookup(ctx, directory.Query{Conversation: q.Conversation, User: u}); reply.OK || err != nil {
			return reply.OK, err
		}
	}
	return false, nil
}
