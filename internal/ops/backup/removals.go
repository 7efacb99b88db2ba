package backup

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	runjournal "github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/store/cutoff"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/status"
)

// A restore keeps what the server has removed since the backup (ADR 0063). The directory knows the deleted
// conversations, and the bucket of revocations has a note for each other removal.

// clockMargin allows for the difference between the clocks of nodes.
const clockMargin = time.Minute

func directorySubject(c status.ConversationID) string {
	return "$KV." + engine.BucketDirectory + "." + string(c)
}

func noteSubject(r revocation.Removal) string { return "$KV." + engine.BucketRevoked + "." + r.Key() }

// isSinceBackup is false for what a server did before the backup of another was taken.
func (r *restorer) isSinceBackup(t time.Time) bool {
	return t.After(r.file.Manifest.Time.Add(-clockMargin))
}

// wasDeleted reports whether the server knows a deletion of an id that the backup does not. An earlier
// restore that has dropped the conversation is no deletion.
func (r *restorer) wasDeleted(saved, current entry) bool {
	at := cutoff.Parse(current.cutoff).Time
	if current.deleted && !current.restored && current.generation != "" && current.generation != saved.generation {
		at = current.at // the deletion may not have stored its cutoff yet
	}
	return r.isSinceBackup(at) && at.After(cutoff.DeletedUntil(saved.cutoff))
}

// notes is the bucket of revocations.
type notes struct{ *bucket }

func (r *restorer) openNotes(ctx context.Context) (notes, error) {
	b, err := openBucket(ctx, r.conns.state, engine.BucketStream(engine.BucketRevoked))
	return notes{b}, err
}

func (n notes) of(r revocation.Removal) revocation.Note {
	return revocation.ParseNote(n.current[noteSubject(r)].cutoff)
}

func (n notes) store(ctx context.Context, all map[revocation.Removal]revocation.Note) error {
	entries := map[string]entry{}
	for removal, note := range all {
		entries[noteSubject(removal)] = entry{at: time.Now(), deleted: true, cutoff: note.String()}
	}
	return n.update(ctx, slices.Collect(maps.Keys(entries)), func(subject string, _ entry) (entry, bool) {
		return entries[subject], true
	})
}

// deletions implements runjournal.Deletions.
type deletions struct {
	conversations map[status.ConversationID]bool
	directory     map[string]entry // the server's, by subject
	notes         notes
	returns       map[item]bool
}

func (d deletions) HasDeleted(c status.ConversationID) bool { return d.conversations[c] }

func (d deletions) HasDropped(c status.ConversationID) bool {
	current := d.directory[directorySubject(c)]
	return current.deleted && current.restored
}

func (d deletions) RunDeletedAt(k runjournal.Key) time.Time {
	return d.notes.of(runItem(k.Conversation, k.Run)).At
}

func (d deletions) BringsBack(k runjournal.Key) bool {
	if k.Run == "" {
		return d.returns[item{Kind: wholeConversation, Conversation: k.Conversation}]
	}
	return d.returns[runItem(k.Conversation, k.Run)]
}

// readDeletions sets r.filter. STATUS and RUNS must be closed, so that nothing is deleted from them unnoticed.
func (r *restorer) readDeletions(ctx context.Context) error {
	dir, err := openBucket(ctx, r.conns.state, engine.BucketStream(engine.BucketDirectory))
	if err != nil {
		return err
	}
	d := deletions{conversations: map[status.ConversationID]bool{}, directory: dir.current, returns: r.returns}
	for subject, current := range dir.current {
		if r.wasDeleted(r.directory[subject], current) {
			d.conversations[conversationOf(subject)] = true
		}
	}
	if d.notes, err = r.openNotes(ctx); err != nil {
		return err
	}
	live := noMessages
	if r.closedRuns != nil {
		live = r.closedRuns.eachOld
	}
	r.filter, err = runjournal.NewFilter(d, live, r.eachOf(engine.StreamRuns))
	return err
}

// deletionEvents returns the events of runs that were deleted after a sequence, and stay deleted. A page that is
// offline needs them to drop those runs.
func (r *restorer) deletionEvents(statuses *swap, after uint64) (events []snapshot.Message, err error) {
	err = statuses.eachOld(func(m snapshot.Message) error {
		if m.Sequence > after && r.filter.KeepsEvent(m) {
			events = append(events, m)
		}
		return nil
	})
	return events, err
}

// stillRemoved counts what the backup has, and the restore has left out.
func (r *restorer) stillRemoved() (sum Removed) {
	for _, removed := range r.withheld {
		sum.Members += removed.Members
		sum.Owners += removed.Owners
		sum.Categories += removed.Categories
		sum.Conversations += removed.Conversations
	}
	if r.filter == nil {
		return sum
	}
	for c := range r.filter.Conversations {
		if r.withheld[c].Conversations == 0 {
			sum.Conversations++
		}
	}
	sum.Runs = len(r.filter.Runs)
	return sum
}
