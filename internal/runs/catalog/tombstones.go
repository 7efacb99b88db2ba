package catalog

import (
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// tombstones indexes the deletions whose runs' ids are still remembered.
type tombstones struct {
	of       map[status.ConversationID]map[uint64]*state.Deletion // the latest deletion of each id
	byExpiry []*state.Deletion
}

// NewDeletion returns the tombstones for runs of one conversation. queuedUntil is the latest
// state.Record.QueuedUntil of those that are in memory.
func (x *Catalog) NewDeletion(entries []*Entry, queuedUntil, now time.Time) *state.Deletion {
	d := &state.Deletion{Conversation: entries[0].Conversation, At: x.StartTime(now).UTC()}
	x.lastStart = d.At.UnixNano() // a run that uses one of the ids again starts later
	for _, e := range entries {
		d.Runs = append(d.Runs, state.HashID(e.ID))
		d.Until = latest(d.Until, latest(queuedUntil, time.Unix(0, e.expected)).Add(x.retention(e))).UTC()
	}
	return d
}

// AddDeletion indexes a stored deletion.
func (x *Catalog) AddDeletion(d *state.Deletion) {
	t := &x.tombstones
	if t.of[d.Conversation] == nil {
		t.of[d.Conversation] = map[uint64]*state.Deletion{}
	}
	ids := t.of[d.Conversation]
	for _, id := range d.Runs {
		if earlier := ids[id]; earlier == nil || !earlier.At.After(d.At) {
			ids[id] = d
		}
	}
	x.lastStart = max(x.lastStart, d.At.UnixNano())
	i, _ := slices.BinarySearchFunc(t.byExpiry, d.Until, func(d *state.Deletion, until time.Time) int { return d.Until.Compare(until) })
	t.byExpiry = slices.Insert(t.byExpiry, i, d)
}

// DeletedAt returns when a run with the id was last deleted, or the zero time. e is the id's entry, or nil.
func (x *Catalog) DeletedAt(c status.ConversationID, id string, e *Entry) time.Time {
	if ids := x.tombstones.of[c]; ids != nil {
		if d := ids[state.HashID(id)]; d != nil {
			return d.At
		}
	}
	if e != nil && e.Tombstone { // release 0.9 stored only this
		return time.Unix(0, e.Started)
	}
	return time.Time{}
}

// TakeExpiredDeletions forgets and returns the deletions that have been kept long enough.
func (x *Catalog) TakeExpiredDeletions(now time.Time) (due []*state.Deletion) {
	t := &x.tombstones
	for len(t.byExpiry) > 0 && t.byExpiry[0].Until.Before(now) && len(due) < maxExpiredDeletions {
		d := t.byExpiry[0]
		t.byExpiry[0] = nil
		t.byExpiry = t.byExpiry[1:]
		t.forget(d)
		due = append(due, d)
	}
	return due
}

// maxExpiredDeletions keeps a backlog of deletions from delaying the eviction of runs.
const maxExpiredDeletions = 100

func (t *tombstones) forget(d *state.Deletion) {
	ids := t.of[d.Conversation]
	for _, id := range d.Runs {
		if ids[id] == d {
			delete(ids, id)
		}
	}
	if len(ids) == 0 {
		delete(t.of, d.Conversation)
	}
}
