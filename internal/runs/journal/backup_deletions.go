package journal

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/natsproto"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/internal/store/snapshot"
	"github.com/statuswire/statuswire/status"
)

// Each calls its argument for every message of a snapshot. It can be called repeatedly.
type Each = func(func(snapshot.Message) error) error

// Deletions is what a server knows about deletions when it restores a backup.
type Deletions interface {
	// HasDeleted reports whether all that the backup has of a conversation was deleted.
	HasDeleted(status.ConversationID) bool
	// HasDropped reports whether a restore has removed a conversation that its backup lacked.
	HasDropped(status.ConversationID) bool
	// RunDeletedAt returns when a run with the id was last deleted, or the zero time.
	RunDeletedAt(Key) time.Time
	// BringsBack reports whether the operator undoes the deletion of a run, or of a conversation if Key.Run is empty.
	BringsBack(Key) bool
}

// Filter keeps deleted conversations and runs out of a restore, and carries the server's tombstones over.
type Filter struct {
	// Conversations and Runs are the deleted ones that were found in the backup. Runs has neither those of
	// deleted conversations nor the steps of deleted runs.
	Conversations map[status.ConversationID]bool
	Runs          map[Key]bool

	deletions  Deletions
	deletedAt  map[Key]time.Time
	omitted    map[string]bool    // the runs' subjects without their last token
	tombstones []snapshot.Message // to carry over
	replaced   map[string]bool    // their subjects
}

// NewFilter reads RUNS as the server has it, and as the backup has it.
func NewFilter(deletions Deletions, live, saved Each) (*Filter, error) {
	f := &Filter{
		Conversations: map[status.ConversationID]bool{},
		Runs:          map[Key]bool{},
		deletions:     deletions,
		deletedAt:     map[Key]time.Time{},
		omitted:       map[string]bool{},
		replaced:      map[string]bool{},
	}
	records, err := SavedRuns(saved)
	if err != nil {
		return nil, err
	}
	if err := f.readTombstones(live, records); err != nil {
		return nil, err
	}
	for key, run := range records {
		parent := Key{key.Conversation, run.Parent}
		withParent := run.Parent != "" && f.covers(parent, run.StartedAt)
		if withParent && !f.covers(key, run.StartedAt) {
			f.deletedAt[key] = f.deletedAt[parent]
		}
		if !f.covers(key, run.StartedAt) {
			continue
		}
		f.omitted[key.subject("")] = true
		if !run.IsTombstone && !withParent && !deletions.HasDeleted(key.Conversation) {
			f.Runs[key] = true
		}
	}
	return f, nil
}

// SavedRun is the part of a record that decides whether it is restored.
type SavedRun struct {
	Parent      string
	StartedAt   time.Time
	IsTombstone bool
}

// SavedRuns returns the runs in a snapshot of RUNS.
func SavedRuns(each Each) (map[Key]SavedRun, error) {
	all := map[Key]SavedRun{}
	err := each(func(m snapshot.Message) error {
		if rec, ok := recordIn(m); ok {
			all[keyOf(&rec)] = SavedRun{rec.Parent, rec.StartedAt, rec.Tombstone}
		}
		return nil
	})
	return all, err
}

func recordIn(m snapshot.Message) (state.Record, bool) {
	if _, kind := splitSubject(m.Subject); kind != kindState {
		return state.Record{}, false
	}
	return state.Decode(m.Data)
}

func (f *Filter) readTombstones(live Each, saved map[Key]SavedRun) error {
	returning := map[hashedKey]bool{}
	for key, run := range saved {
		withConversation := f.deletions.BringsBack(Key{Conversation: key.Conversation}) && !f.covers(key, run.StartedAt)
		if !run.IsTombstone && (withConversation || f.deletions.BringsBack(key)) {
			returning[hashedKey{key.Conversation, state.HashID(key.Run)}] = true
		}
	}
	return live(func(m snapshot.Message) error {
		if strings.HasPrefix(m.Subject, tombstonesPrefix) {
			return f.carryOverDeletion(m, returning)
		}
		rec, ok := recordIn(m)
		key := keyOf(&rec)
		if !ok || !rec.Tombstone || f.deletions.BringsBack(key) || saved[key].StartedAt.After(rec.StartedAt) {
			return nil
		}
		if !f.covers(key, rec.StartedAt) { // a tombstone starts at the deletion
			f.deletedAt[key] = rec.StartedAt
		}
		f.carryOver(m)
		return nil
	})
}

type hashedKey struct {
	conversation status.ConversationID
	run          uint64
}

// carryOverDeletion keeps a state.Deletion, without the runs that return.
func (f *Filter) carryOverDeletion(m snapshot.Message, returning map[hashedKey]bool) (err error) {
	var d state.Deletion
	if json.Unmarshal(m.Data, &d) != nil {
		return nil // recovery would skip it
	}
	all := len(d.Runs)
	d.Runs = slices.DeleteFunc(d.Runs, func(run uint64) bool { return returning[hashedKey{d.Conversation, run}] })
	if len(d.Runs) < all {
		m.Data, err = json.Marshal(d)
	}
	f.carryOver(m)
	return err
}

func (f *Filter) carryOver(m snapshot.Message) {
	f.tombstones = append(f.tombstones, snapshot.Message{Subject: m.Subject, Data: m.Data})
	f.replaced[m.Subject] = true
}

// covers reports whether what a run had stored at a time was deleted. The owner of the runs leads STATUS, so
// both times are from its clock.
func (f *Filter) covers(k Key, stored time.Time) bool {
	at, known := f.deletedAt[k]
	if !known {
		at = f.deletions.RunDeletedAt(k)
		f.deletedAt[k] = at
	}
	return !at.IsZero() && !stored.After(at)
}

func (f *Filter) omitsConversation(subject string) bool {
	_, rest, _ := strings.Cut(subject, ".")
	id, _, _ := strings.Cut(rest, ".")
	c := status.ConversationID(id)
	if !f.deletions.HasDeleted(c) {
		return false
	}
	f.Conversations[c] = true
	return true
}

// OmitsStatus reports whether a message of the backup's STATUS was deleted.
func (f *Filter) OmitsStatus(m snapshot.Message) bool {
	if f.omitsConversation(m.Subject) {
		return true
	}
	c, _ := status.ConversationOf(m.Subject)
	run := status.RunFieldsOf(m.Data).Run
	return run != "" && f.covers(Key{c, run}, m.Time)
}

// KeepsEvent reports whether a message of the server's STATUS announces a deletion that the restore does not undo.
func (f *Filter) KeepsEvent(m snapshot.Message) bool {
	if !state.ReportsDeletion(m.Data) || !reportsDeletion(natsproto.Header(m.Header), m.Data) {
		return false
	}
	c, _ := status.ConversationOf(m.Subject)
	return !f.deletions.HasDropped(c) && !f.deletions.BringsBack(Key{c, status.RunFieldsOf(m.Data).Run})
}

// Apply returns the backup's RUNS without what was deleted, followed by the server's tombstones.
func (f *Filter) Apply(s snapshot.State, saved Each) (snapshot.State, Each) {
	remaining := func(visit func(snapshot.Message) error) error {
		return saved(func(m snapshot.Message) error {
			run, _ := splitSubject(m.Subject)
			if f.omitsConversation(m.Subject) || f.omitted[run] || f.replaced[m.Subject] {
				return nil
			}
			if m.Subject == journalSubject {
				m.Data = f.remainingEntries(m.Data)
			}
			return visit(m)
		})
	}
	return snapshot.Append(s, remaining, f.tombstones...)
}

// remainingEntries also drops what cannot be read, which recovery would skip.
func (f *Filter) remainingEntries(data []byte) []byte {
	var all, remaining []Entry
	_ = json.Unmarshal(data, &all)
	for _, e := range all {
		if !f.deletions.HasDeleted(e.Conversation) && !f.covers(Key{e.Conversation, e.Run}, time.Unix(0, e.Started)) {
			remaining = append(remaining, e)
		}
	}
	if len(all) > 0 && len(remaining) == len(all) {
		return data
	}
	return AppendEntries(nil, remaining)
}
