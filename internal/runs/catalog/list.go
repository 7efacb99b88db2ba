package catalog

import (
	"cmp"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/statuswire/statuswire/internal/platform/options"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/status"
)

const (
	defaultListLimit   = 50
	maxListedTextBytes = 200
	// stateQueued selects the running runs that no worker holds. It is not a state of a run.
	stateQueued status.RunState = "queued"
)

// Query selects a page of runs.
type Query struct {
	states    []status.RunState
	exclusive string
	parent    string
	omitSteps bool
	before    int64
	after     int64 // the cursor, for oldestFirst
	limit     int
	onlyRun   string            // see LimitTo
	omits     func(*Entry) bool // may be nil

	// Set by Inspect.
	search      string // see foldCase
	endedSince  int64  // Unix nanoseconds, or 0
	isSilent    func(*Entry) bool
	nested      bool
	oldestFirst bool
}

// ParseQuery reads a list request.
func ParseQuery(req status.RunRequest) (q Query, err error) {
	q = Query{exclusive: req.Exclusive, before: math.MaxInt64, limit: cmp.Or(req.Limit, defaultListLimit)}
	q.parent = req.Parent
	q.omitSteps = req.Steps != nil && !*req.Steps
	if q.parent != "" && q.omitSteps {
		return q, status.ErrBadRequest.Withf("parent selects steps, and steps=false omits them: use only one")
	}
	for name := range strings.FieldsFuncSeq(string(req.State), func(r rune) bool { return r == ',' || r == ' ' }) {
		s := status.RunState(name)
		if !s.Ended() && s != status.RunRunning && s != status.RunWaiting && s != stateQueued {
			return q, status.ErrBadRequest.Withf(
				"state is %s: use queued, running, waiting, completed, failed, cancelled or timed_out",
				status.Quote(name))
		}
		q.states = append(q.states, s)
	}
	if req.Cursor != "" {
		if q.before, err = strconv.ParseInt(req.Cursor, 10, 64); err != nil {
			return q, status.ErrBadRequest.Withf("cursor %s is not the next of a reply", status.Quote(req.Cursor))
		}
		q.after = q.before
	}
	return q, nil
}

// LimitTo leaves out all runs but one and its steps, unless run is empty.
func (q *Query) LimitTo(run string) { q.onlyRun = run }

// Omit leaves out the runs that match.
func (q *Query) Omit(matches func(*Entry) bool) { q.omits = matches }

// Inspect adds an operator's filters. List calls isSilent for open runs.
func (q *Query) Inspect(in runop.Inspection, now time.Time, isSilent func(*Entry) bool) error {
	q.search = foldCase(in.Search)
	q.nested = in.Nested
	if q.nested && q.parent != "" {
		return status.ErrBadRequest.Withf("parent selects steps, and nested omits them: use only one")
	}
	q.oldestFirst = in.OldestFirst && q.parent != ""
	if in.Silent {
		q.isSilent = isSilent
	}
	if in.EndedWithin != "" {
		d, err := options.ParseDuration(in.EndedWithin)
		if err != nil || d <= 0 {
			return status.ErrBadRequest.Withf("ended_within is %s: use a duration such as 24h", status.Quote(in.EndedWithin))
		}
		q.endedSince = max(now.UnixNano()-int64(d), 1)
	}
	return nil
}

// foldCase maps the cases of a letter to one. The upper case comes first, because σ and ς share it.
func foldCase(s string) string {
	return strings.Map(func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) }, s)
}

// Wants reports whether the query selects runs in a state.
func (q *Query) Wants(s status.RunState, queued bool) bool {
	if s == "" {
		return false
	}
	if q.states == nil || slices.Contains(q.states, s) {
		return true
	}
	return queued && s == status.RunRunning && slices.Contains(q.states, stateQueued)
}

// List returns a page of the runs of c, or of all conversations, by default newest first, and the
// cursor of the next page.
func (x *Catalog) List(c status.ConversationID, all bool, q Query) (found []*Entry, next string) {
	if all {
		for id, in := range x.conversations {
			found = x.merge(found, q, id, in)
		}
	} else if in := x.conversations[c]; in != nil && q.oldestFirst {
		found = q.laterSteps(in)
	} else if in != nil {
		found = x.merge(nil, q, c, in)
	}
	if len(found) > q.limit {
		return found[:q.limit], strconv.FormatInt(found[q.limit-1].Started, 10)
	}
	return found, ""
}

// merge adds a conversation's matching runs to found, and keeps one more than fit on the page.
func (x *Catalog) merge(found []*Entry, q Query, c status.ConversationID, in *conversation) []*Entry {
	if q.search != "" && strings.Contains(foldCase(string(c)), q.search) {
		q.search = "" // all of its runs match
	}
	n := q.limit + 1
	for rest := q.candidates(in); len(rest) > 0; {
		mayHaveChanged := x.opts.Yield()
		if mayHaveChanged {
			rest = q.candidates(in)
			continue
		}
		e := rest[len(rest)-1]
		rest = rest[:len(rest)-1]
		q.before = e.Started
		if len(found) == n && e.Started < found[n-1].Started {
			break
		}
		if q.selects(e) && !q.omitsAsStep(e) {
			i, _ := slices.BinarySearchFunc(found, e, newestFirst)
			found = slices.Insert(found, i, e)
			found = found[:min(len(found), n)]
		}
	}
	return found
}

// laterSteps returns the matching steps that started after the query's cursor, oldest first.
func (q *Query) laterSteps(in *conversation) (found []*Entry) {
	for _, e := range in.runs[q.parent].Steps() {
		if e.Started > q.after && q.selects(e) {
			found = append(found, e)
		}
	}
	return found
}

// candidates returns the runs of a conversation that started before the query's cursor.
func (q *Query) candidates(in *conversation) []*Entry {
	if q.parent != "" {
		return startedBefore(in.runs[q.parent].Steps(), q.before)
	}
	return startedBefore(in.order, q.before)
}

// selects applies the filters that depend on the run alone.
func (q *Query) selects(e *Entry) bool {
	switch {
	case !q.Wants(e.State, e.queued), e.Evicted:
		return false
	case q.omits != nil && q.omits(e):
		return false
	case q.onlyRun != "" && q.onlyRun != e.ID && q.onlyRun != e.parentID:
		return false
	case q.exclusive != "" && q.exclusive != e.exclusive:
		return false
	case q.endedSince != 0 && (!e.State.Ended() || e.ended < q.endedSince):
		return false
	case q.isSilent != nil && (e.State.Ended() || !q.isSilent(e)):
		return false
	}
	return q.search == "" || strings.Contains(e.foldedID, q.search) || strings.Contains(e.foldedTitle, q.search)
}

// omitsAsStep reports whether the run is a step that the list leaves out. A nested list leaves out the
// steps whose parent it shows.
func (q *Query) omitsAsStep(e *Entry) bool {
	if e.parent == nil {
		return false
	}
	if q.omitSteps {
		return e.ID != q.onlyRun // the viewer of a link sees nothing above its run
	}
	return q.nested && q.selects(e.parent)
}

// startedBefore returns the runs that started before a time.
func startedBefore(runs []*Entry, started int64) []*Entry {
	i, _ := slices.BinarySearchFunc(runs, started, func(e *Entry, t int64) int { return cmp.Compare(e.Started, t) })
	return runs[:i]
}

func newestFirst(a, b *Entry) int { return cmp.Compare(b.Started, a.Started) }

// OldestOpenQuestion returns what a run is waiting for, short enough for a page of runs.
func OldestOpenQuestion(all map[string]status.Question) map[string]status.Question {
	ids := slices.Sorted(maps.Keys(all))
	open := slices.DeleteFunc(ids, func(id string) bool { return all[id].State != status.QuestionOpen })
	if len(open) == 0 {
		return nil
	}
	id := slices.MinFunc(open, func(a, b string) int { return all[a].AskedAt.Compare(all[b].AskedAt) })
	q := all[id]
	q.Text = listedText(q.Text)
	q.Options = nil
	q.Metadata = nil
	q.Approvers = nil
	return map[string]status.Question{id: q}
}

// ErrorMessage returns a run's error as a JSON string that is short enough for a page of runs. It
// is the error itself, or the "message" of an object, or else the error's JSON.
func ErrorMessage(raw json.RawMessage) json.RawMessage {
	if raw == nil {
		return nil
	}
	var text string
	if json.Unmarshal(raw, &text) != nil {
		var object struct{ Message string }
		_ = json.Unmarshal(raw, &object) // any other value has no message
		text = cmp.Or(object.Message, string(raw))
	}
	message, _ := json.Marshal(listedText(text)) // strings always encode
	return message
}

func listedText(text string) string {
	if len(text) > maxListedTextBytes {
		return shorten.Text(text, maxListedTextBytes) + "…"
	}
	return text
}
