package backup

import (
	"context"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/auth/revocation"
	runjournal "github.com/statuswire/statuswire/internal/runs/journal"
	"github.com/statuswire/statuswire/internal/store/engine"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/status"
)

// wholeConversation is the kind of an item that names a deleted conversation.
const wholeConversation revocation.RemovalKind = "conversation"

// item is one of RestoreOptions.BringBack. Its Generation is empty.
type item = revocation.Removal

func parseItem(text string) (item, error) {
	kind, rest, _ := strings.Cut(text, ":")
	id, name, hasName := strings.Cut(rest, ":")
	c, err := status.ParseConversationID(id)
	it := item{Kind: revocation.RemovalKind(kind), Conversation: c, Name: name}
	isValid := false
	switch it.Kind {
	case wholeConversation:
		isValid = !hasName
	case revocation.RemovedMember, revocation.RemovedCategory, revocation.RemovedRun:
		isValid = name != ""
	}
	if err != nil || !isValid {
		return item{}, cannotBringBack(text, "write conversation:ID, member:ID:USER, category:ID:NAME or run:ID:RUN")
	}
	return it, nil
}

func cannotBringBack(text, reason string) error {
	return status.ErrBadRequest.Withf("cannot bring back %s: %s", status.Quote(text), reason)
}

// Validate returns an error if an item of BringBack is malformed.
func (o RestoreOptions) Validate() error {
	for _, text := range o.BringBack {
		if _, err := parseItem(text); err != nil {
			return err
		}
	}
	return nil
}

// chooseReturns fills r.returns, and rejects what the backup cannot bring back. It changes nothing.
func (r *restorer) chooseReturns(ctx context.Context, texts []string) error {
	if len(texts) == 0 {
		return nil
	}
	items := make([]item, len(texts))
	for i, text := range texts {
		var err error
		if items[i], err = parseItem(text); err != nil {
			return err
		}
		r.returns[items[i]] = true
	}
	dir, err := openBucket(ctx, r.conns.state, engine.BucketStream(engine.BucketDirectory))
	if err != nil {
		return err
	}
	runs, err := runjournal.SavedRuns(r.eachOf(engine.StreamRuns))
	if err != nil {
		return err
	}
	for i, it := range items {
		saved := r.directory[directorySubject(it.Conversation)]
		current := dir.current[directorySubject(it.Conversation)]
		isDeleted := r.wasDeleted(saved, current)
		switch found, err := r.fileHas(it, runs); {
		case err != nil:
			return err
		case !found:
			return cannotBringBack(texts[i], "the backup does not have it")
		case isDeleted && !r.returns[item{Kind: wholeConversation, Conversation: it.Conversation}]:
			return cannotBringBack(texts[i], "its conversation was deleted: name that too")
		case isDeleted && current.isLive():
			return cannotBringBack(texts[i], "another conversation has the id now: delete that first")
		}
	}
	for key, run := range runs {
		if r.returns[runItem(key.Conversation, run.Parent)] {
			r.returns[runItem(key.Conversation, key.Run)] = true
		}
	}
	return nil
}

func runItem(c status.ConversationID, run string) item {
	return item{Kind: revocation.RemovedRun, Conversation: c, Name: run}
}

func (r *restorer) fileHas(it item, runs map[runjournal.Key]runjournal.SavedRun) (bool, error) {
	saved, isStored := r.directory[directorySubject(it.Conversation)].conversation()
	switch it.Kind {
	case revocation.RemovedMember:
		return saved.Admits(status.UserID(it.Name)), nil
	case revocation.RemovedCategory:
		return isStored && saved.HasCategory(status.Category(it.Name)), nil
	case revocation.RemovedRun:
		run, found := runs[runjournal.Key{Conversation: it.Conversation, Run: it.Name}]
		return found && !run.IsTombstone, nil
	}
	if isStored {
		return true, nil
	}
	for key := range runs { // other kinds of directory have no entry
		if key.Conversation == it.Conversation {
			return true, nil
		}
	}
	found := false
	err := r.each(engine.StreamStatus, func(m snapshot.Message) error {
		c, _ := status.ConversationOf(m.Subject)
		found = found || c == it.Conversation
		return nil
	})
	return found, err
}

// undoneRemovals returns empty notes for what returns, so that later restores do not remove it again.
func (r *restorer) undoneRemovals() map[revocation.Removal]revocation.Note {
	notes := map[revocation.Removal]revocation.Note{}
	for removal := range r.returns {
		if removal.Kind == wholeConversation {
			continue
		}
		if removal.Kind != revocation.RemovedRun {
			removal.Generation = r.directory[directorySubject(removal.Conversation)].generation
		}
		notes[removal] = revocation.Note{}
		if removal.Kind == revocation.RemovedMember {
			removal.Kind = revocation.RemovedOwner
			notes[removal] = revocation.Note{}
		}
	}
	return notes
}

// checkAge rejects a backup that may have something whose removal the server has forgotten.
func (m Manifest) checkAge(period time.Duration) error {
	if period == 0 || time.Since(m.Time) <= period {
		return nil
	}
	return status.ErrBadRequest.Withf(
		"the backup of %s is older than retention.removals, so members and conversations that were removed since may return: use --allow-old to restore it anyway",
		m.Time.Format(time.RFC3339))
}
