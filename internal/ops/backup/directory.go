package backup

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/directory"
	"github.com/statuswire/statuswire/internal/auth/directory/kv"
	"github.com/statuswire/statuswire/internal/auth/revocation"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/status"
)

func conversationOf(subject string) status.ConversationID {
	return status.ConversationID(strings.TrimPrefix(subject, directorySubject("")))
}

// conversation decodes an entry of the directory.
func (e entry) conversation() (directory.Conversation, bool) {
	if !e.isLive() {
		return directory.Conversation{}, false
	}
	c, err := strictjson.DecodeRecord[directory.Conversation](e.value)
	return c, err == nil
}

// directoryRestore decides what each id of the directory gets.
type directoryRestore struct {
	*restorer
	notes    notes
	undone   kv.Removals // by the operator
	inferred kv.Removals // removals that have no note yet
}

// restoreDirectory makes the directory match the backup, except for what was removed since.
func (r *restorer) restoreDirectory(ctx context.Context, s Stream) (err error) {
	d := directoryRestore{restorer: r, undone: r.undoneRemovals(), inferred: kv.Removals{}}
	b, err := openBucket(ctx, r.conns.state, s.Name)
	if err != nil {
		return err
	}
	if d.notes, err = r.openNotes(ctx); err != nil {
		return err
	}
	subjects := slices.Collect(maps.Keys(r.directory))
	for subject := range b.current {
		if !r.directory[subject].exists() {
			subjects = append(subjects, subject)
		}
	}
	err = b.update(ctx, subjects, func(subject string, current entry) (entry, bool) {
		next := d.choose(conversationOf(subject), r.directory[subject], current)
		return next, !next.equal(current)
	})
	if err != nil {
		return err
	}
	maps.Copy(d.inferred, d.undone)
	return d.notes.store(ctx, d.inferred)
}

// choose returns the entry that an id has after the restore.
func (d *directoryRestore) choose(id status.ConversationID, saved, current entry) entry {
	delete(d.withheld, id)
	staysDeleted := d.wasDeleted(saved, current) && !d.returns[item{Kind: wholeConversation, Conversation: id}]
	switch {
	case staysDeleted && saved.isLive():
		d.withheld[id] = Removed{Conversations: 1}
		return current // the marker, or the id's next conversation
	case staysDeleted && current.deleted:
		return current
	case staysDeleted:
		return entry{at: current.at, deleted: true, generation: current.generation, cutoff: current.cutoff}
	case saved.exists():
		return d.withoutRemoved(saved, current).replacing(current, d.file.Manifest.Time)
	case current.deleted && current.cutoff == "" && current.generation == "":
		return current
	}
	return entry{at: time.Now(), deleted: true}.replacing(current, d.file.Manifest.Time) // without a cutoff, which would hide restored statuses
}

// replacing returns a saved entry that remembers a later deletion of its id. An external stream must not
// bring back the deleted messages, nor give those of the id's next conversation to the restored one.
func (e entry) replacing(current entry, backup time.Time) entry {
	until := cutoff.DeletedUntil(current.cutoff)
	if until.Unix() <= 0 || !until.After(cutoff.DeletedUntil(e.cutoff)) {
		return e
	}
	if !e.deleted && e.generation != current.generation {
		until = time.Now()
	}
	e.cutoff = cutoff.Undone(e.cutoff, backup, until)
	return e
}

// withoutRemoved returns a saved conversation without the users and categories that it has lost since.
func (d *directoryRestore) withoutRemoved(saved, current entry) entry {
	before, ok := saved.conversation()
	if !ok {
		return saved
	}
	var now directory.Conversation
	if current.generation == saved.generation {
		now, _ = current.conversation()
	}
	wasChanged := !current.restored && current.at.After(saved.at) && d.isSinceBackup(current.at)
	if wasChanged && now.Created.Equal(before.Created) { // release 0.9 writes no notes
		d.infer(kv.RemovalsBetween(before, now, saved.generation, current.at), saved.at)
	}
	after, removed := subtract(before, now, saved.at, func(kind revocation.RemovalKind, name string) revocation.Note {
		return d.noteOf(revocation.Removal{Kind: kind, Conversation: before.ID, Generation: saved.generation, Name: name})
	})
	if removed == (Removed{}) {
		return saved
	}
	d.withheld[before.ID] = removed
	value, _ := strictjson.Encode(after.Normalized()) // it was decoded from JSON
	saved.value, _ = strictjson.WithFields(value, strictjson.Unknown[directory.Conversation](saved.value))
	return saved
}

func (d *directoryRestore) infer(removals kv.Removals, since time.Time) {
	for removal, note := range removals {
		stored := d.notes.of(removal)
		if !stored.At.After(since) || stored.NewOwner != note.NewOwner {
			d.inferred[removal] = note
		}
	}
}

func (d *directoryRestore) noteOf(removal revocation.Removal) revocation.Note {
	if note, ok := d.undone[removal]; ok {
		return note
	}
	if note, ok := d.inferred[removal]; ok {
		return note
	}
	return d.notes.of(removal)
}

// subtract applies the removals after a time to a conversation. What it has now was given back, and stays.
func subtract(
	saved, now directory.Conversation, since time.Time, noteOf func(revocation.RemovalKind, string) revocation.Note,
) (directory.Conversation, Removed) {
	c := saved
	var removed Removed
	for at := since; ; {
		note := noteOf(revocation.RemovedOwner, string(c.Owner))
		if !note.At.After(at) || note.NewOwner == "" {
			break
		}
		c.Owner = note.NewOwner
		at = note.At
	}
	hasLost := func(user status.UserID) bool {
		return !now.Admits(user) && noteOf(revocation.RemovedMember, string(user)).At.After(since)
	}
	if c.Owner != saved.Owner {
		removed.Owners++
		c = c.WithoutMember(c.Owner)
		if !hasLost(saved.Owner) {
			c = c.WithMember(saved.Owner)
		}
	}
	for _, user := range saved.Members {
		if user != c.Owner && hasLost(user) {
			c = c.WithoutMember(user)
			removed.Members++
		}
	}
	for _, category := range saved.Categories {
		if !now.HasCategory(category) && noteOf(revocation.RemovedCategory, string(category)).At.After(since) {
			c = c.WithoutCategory(category)
			removed.Categories++
		}
	}
	return c, removed
}
