package livetext

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/statuswire/statuswire/status"
)

// ErrUnavailable means that a run has expired, or that the subscriber may not read it. Other errors of a Source
// are transient.
var ErrUnavailable = errors.New("the run cannot be loaded")

// Selection is the runs of a list.
type Selection uint8

// The selections.
const (
	AllRuns Selection = iota
	OpenRuns
	RunsWithoutSteps
)

// Source reads runs as the subscriber.
type Source interface {
	// Get returns the run, with the tail of its text if withText is set.
	Get(ctx context.Context, c status.ConversationID, id string, withText bool) (status.Run, error)
	// List returns the newest runs, newest first.
	List(ctx context.Context, c status.ConversationID, which Selection) (runs []status.Run, hasMore bool, err error)
	// ShowsRuns reports whether the subscriber may see more of a run than the text of its own categories.
	ShowsRuns(c status.ConversationID) bool
}

// SubjectOf returns the subject on which the subscriber gets a part with these categories, or "" if it must
// not get it. The categories are empty if they are unknown.
type SubjectOf func(categories []status.Category) string

// TakeText returns what is sent for a run that was loaded with its text. cause is the status that needed it,
// or the zero value.
func (t *Table) TakeText(loaded *status.Run, cause *Status, subjectOf SubjectOf) (pieces []Piece) {
	run := t.runOf(loaded.ID)
	earlier := run.parts
	*run = sentRun{attempt: max(loaded.Attempt, 1), loadedUpTo: loaded.UpToSeq, rev: loaded.Rev, parts: map[string]*sentPart{}}
	subjects := map[string]string{}
	for name, part := range earlier {
		if part.isUnavailable {
			run.parts[name] = part
		} else {
			subjects[name] = part.subject // it is emptied unless the run still has it
		}
	}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(loaded.Parts)), slices.Collect(maps.Keys(loaded.PartCategories))) {
		subjects[name] = subjectOf(loaded.PartCategories[name])
	}
	for _, name := range slices.Concat(loaded.PartOrder, slices.Sorted(maps.Keys(subjects))) {
		if subjects[name] == "" {
			continue
		}
		piece := Piece{Subject: subjects[name], Run: loaded.ID, Part: name, Text: loaded.Parts[name], Replace: true, Omitted: loaded.Omitted[name]}
		run.parts[name] = &sentPart{subject: piece.Subject, bytes: piece.Omitted + len(piece.Text), replacements: anyReplacements}
		pieces = append(pieces, piece)
		delete(subjects, name)
	}
	if cause.hasPosition && cause.position.Attempt == run.attempt && run.parts[cause.Part] == nil {
		run.parts[cause.Part] = &sentPart{subject: cause.Subject, isUnavailable: true} // it also has text in another category
	}
	return pieces
}

// TakeState records a load without text.
func (t *Table) TakeState(loaded *status.Run) {
	if run := t.runs[loaded.ID]; run != nil {
		run.rev = loaded.Rev
	}
}

// TakeUnavailable records ErrUnavailable.
func (t *Table) TakeUnavailable(id string) { t.runOf(id).isUnavailable = true }

// Opening selects the runs that a subscriber gets although no status names them: at the start of its
// subscription, and after a gap.
type Opening struct {
	// WithEnded also selects the newest runs that have ended. Their statuses may have expired.
	WithEnded bool
	// Before, unless it is zero, is the time of the next status. Later runs have their own events.
	Before time.Time
}

// Runs returns the ids of the runs, oldest first. An id may repeat. omitsEnded is true if WithEnded selects
// too many.
func (o Opening) Runs(ctx context.Context, source Source, c status.ConversationID) (ids []string, omitsEnded bool, err error) {
	var runs []status.Run
	selections := []Selection{OpenRuns}
	if o.WithEnded {
		if runs, omitsEnded, err = source.List(ctx, c, AllRuns); err != nil {
			return nil, false, err
		}
		selections = nil
	}
	if omitsEnded { // one job's steps must not hide the others
		selections = []Selection{OpenRuns, RunsWithoutSteps}
	}
	for _, which := range selections {
		more, _, err := source.List(ctx, c, which)
		if err != nil {
			return nil, false, err
		}
		runs = append(runs, more...)
	}
	slices.SortStableFunc(runs, func(a, b status.Run) int { return a.StartedAt.Compare(b.StartedAt) })
	for _, run := range runs {
		if o.Before.IsZero() || run.StartedAt.Before(o.Before) {
			ids = append(ids, run.ID)
		}
	}
	return ids, omitsEnded, nil
}
