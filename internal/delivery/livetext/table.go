package livetext

import (
	"maps"
	"slices"

	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

const (
	// maxRuns bounds a Table. It forgets a run at its end, so this counts mostly open ones.
	maxRuns = 1024
	// maxReplayedBytes is how much of one text a replay sends before it loads the run instead.
	maxReplayedBytes = 128 << 10
	// anyReplacements is sentPart.replacements after a load, which does not tell them.
	anyReplacements = -1
)

// Load is what must be read of a run.
type Load uint8

// The loads. Each includes the one before it.
const (
	LoadNothing Load = iota
	LoadState        // only a subscriber with TextAndRuns needs it
	LoadText
)

// Table is what one subscription has been sent.
type Table struct {
	// CompleteAfter is the sequence after which the subscription gets every status.
	CompleteAfter uint64

	runs map[string]*sentRun
}

type sentRun struct {
	attempt       status.Attempt // 0 if unknown
	loadedUpTo    uint64         // the last load has covered the statuses up to here
	rev           uint64         // of the last load
	isUnavailable bool           // loading has failed permanently
	parts         map[string]*sentPart
}

type sentPart struct {
	subject       string
	bytes         int // including those that were omitted
	replacements  int
	replayedBytes int
	isUnavailable bool // a load of its run does not return it
}

// Forget makes the next status of each run load it.
func (t *Table) Forget() { t.runs = nil }

// Knows reports whether the subscriber has the run.
func (t *Table) Knows(id string) bool { return t.runs[id] != nil }

// Needs returns what must be loaded before Take. It may begin a run in the table.
func (t *Table) Needs(s *Status, isReplayed bool) Load {
	if s.Run == "" || s.event.Kind == state.EventDeleted {
		return LoadNothing
	}
	if t.beginsRun(s) {
		t.runs = with(t.runs, s.Run, &sentRun{attempt: 1, rev: t.revOf(s)})
	}
	switch run := t.runs[s.Run]; {
	case run == nil:
		return LoadText
	case run.isUnavailable:
		return LoadNothing
	case s.IsDelta() && run.needsText(s, isReplayed):
		return LoadText
	case s.event.Rev > run.rev:
		return LoadState
	}
	return LoadNothing
}

// beginsRun reports whether all of the run's text follows s. The table may know an earlier run with that id.
func (t *Table) beginsRun(s *Status) bool {
	if s.event.Kind != state.EventStarted && !s.position.IsFirst {
		return false
	}
	run := t.runs[s.Run]
	return s.Sequence > t.CompleteAfter && (run == nil || s.Sequence > run.loadedUpTo)
}

// revOf keeps what the subscriber knows of a run when its first text follows its start.
func (t *Table) revOf(s *Status) uint64 {
	if run := t.runs[s.Run]; run != nil && s.IsDelta() {
		return run.rev
	}
	return 0
}

func (r *sentRun) needsText(s *Status, isReplayed bool) bool {
	part := r.parts[s.Part]
	switch {
	case s.Sequence <= r.loadedUpTo, part != nil && part.isUnavailable:
		return false
	case !s.hasPosition, s.position.Attempt != r.attempt:
		return true
	case isReplayed && part != nil && part.replayedBytes > maxReplayedBytes:
		return true
	}
	return s.position.Offset > 0 && !part.isContinuedBy(s)
}

// isContinuedBy accepts a nil part. Without a position, only the order of the deltas is known.
func (p *sentPart) isContinuedBy(s *Status) bool {
	switch {
	case p == nil:
		return false
	case !s.hasPosition:
		return !s.replaces
	}
	isSameText := p.replacements == s.position.Replacements || p.replacements == anyReplacements
	return isSameText && s.position.Offset == p.bytes && s.position.Offset > 0
}

// TakeDelta returns what is sent for a delta, if anything.
func (t *Table) TakeDelta(s *Status, isReplayed bool) (piece Piece, isSent bool) {
	run := t.runOf(s.Run)
	part := run.parts[s.Part]
	isCovered := s.Sequence <= run.loadedUpTo && (part == nil || !part.isUnavailable)
	if isCovered || s.hasPosition && s.position.Attempt < run.attempt {
		return Piece{}, false
	}
	piece = Piece{Subject: s.Subject, Run: s.Run, Part: s.Part, Text: s.Text}
	if !part.isContinuedBy(s) || s.hasPosition && s.position.Attempt != run.attempt {
		piece.Replace = true
		piece.Omitted = s.position.Offset
		if !s.hasPosition && !s.replaces {
			piece.Omitted = 1 // the number is unknown
		}
		if part == nil {
			part = new(sentPart)
			run.parts = with(run.parts, s.Part, part)
		}
		part.bytes = s.position.Offset
	}
	run.attempt = max(run.attempt, s.position.Attempt)
	part.subject = s.Subject
	part.bytes += len(s.Text)
	part.replacements = s.position.Replacements
	if isReplayed {
		part.replayedBytes += len(s.Text)
	}
	return piece, piece.Replace || piece.Text != ""
}

// TakeEvent returns what is sent before an event.
func (t *Table) TakeEvent(s *Status) (pieces []Piece) {
	run := t.runs[s.Run]
	switch kind := s.event.Kind; {
	case run == nil:
	case kind == state.EventDeleted:
		delete(t.runs, s.Run)
	case kind == state.EventEnded && s.event.Attempt >= run.attempt:
		delete(t.runs, s.Run)
	case kind == state.EventRestarted && s.event.Attempt > run.attempt:
		run.attempt = s.event.Attempt
		if !s.event.Resume {
			pieces = run.emptyParts(s.Run)
		}
	}
	return pieces
}

func (r *sentRun) emptyParts(id string) (pieces []Piece) {
	for _, name := range slices.Sorted(maps.Keys(r.parts)) {
		pieces = append(pieces, Piece{Subject: r.parts[name].subject, Run: id, Part: name, Replace: true})
	}
	r.parts = nil
	return pieces
}

func (t *Table) runOf(id string) *sentRun {
	if t.runs[id] == nil {
		t.runs = with(t.runs, id, new(sentRun))
	}
	return t.runs[id]
}

// with adds an entry to a map that may be nil. A full map loses another one.
func with[V any](m map[string]V, key string, value V) map[string]V {
	if m == nil {
		m = map[string]V{}
	}
	if len(m) >= maxRuns {
		for other := range m {
			delete(m, other)
			break
		}
	}
	m[key] = value
	return m
}
