package catalog

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/statuswire/statuswire/internal/protocol/shorten"
	"github.com/statuswire/statuswire/status"
)

const (
	defaultListLimit       = 50
	maxListedQuestionBytes = 200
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
	limit     int
}

// ParseQuery reads a list request.
func ParseQuery(req status.RunRequest) (q Query, err error) {
	q = Query{exclusive: req.Exclusive, before: math.MaxInt64, limit: cmp.Or(req.Limit, defaultListLimit)}
	if q.parent, q.omitSteps = req.Parent, req.Steps != nil && !*req.Steps; q.parent != "" && q.omitSteps {
		return q, status.ErrBadRequest.Withf("parent selects steps, and steps=false omits them: use only one")
	}
	for name := range strings.FieldsFuncSeq(string(req.State), func(r rune) bool { return r == ',' || r == ' ' }) {
		s := status.RunState(name)
		if !s.Ended() && s != status.RunRunning && s != status.RunWaiting && s != stateQueued {
			return q, status.ErrBadRequest.Withf("state is %s: use queued, running, waiting, completed, failed, cancelled or timed_out", status.Quote(name))
		}
		q.states = append(q.states, s)
	}
	if req.Cursor != "" {
		if q.before, err = strconv.ParseInt(req.Cursor, 10, 64); err != nil {
			return q, status.ErrBadRequest.Withf("cursor %s is not the next of a reply", status.Quote(req.Cursor))
		}
	}
	return q, nil
}

// Wants reports whether the query selects runs in a state.
func (q Query) Wants(s status.RunState, queued bool) bool {
	return s != "" && (q.states == nil || slices.Contains(q.states, s) || queued && s == status.RunRunning && slices.Contains(q.states, stateQueued))
}

// List returns a page of the runs of c, or of all conversations, newest first, and the cursor of
// the next page.
func (x *Catalog) List(c status.ConversationID, all bool, q Query) (found []*Entry, next string) {
	if all {
		for _, in := range x.conversations {
			found = q.merge(found, in)
		}
	} else if in := x.conversations[c]; in != nil {
		found = q.merge(nil, in)
	}
	if len(found) > q.limit {
		return found[:q.limit], strconv.FormatInt(found[q.limit-1].Started, 10)
	}
	return found, ""
}

// merge adds a conversation's matching runs to found, and keeps one more than fit on the page.
func (q Query) merge(found []*Entry, in *conversation) []*Entry {
	n, runs := q.limit+1, in.order
	if q.parent != "" {
		runs = in.runs[q.parent].Steps()
	}
	for _, e := range slices.Backward(startedBefore(runs, q.before)) {
		if len(found) == n && e.Started < found[n-1].Started {
			break
		}
		if q.Wants(e.State, e.queued) && !e.Evicted && (e.parent == nil || !q.omitSteps) && (q.exclusive == "" || q.exclusive == e.exclusive) {
			i, _ := slices.BinarySearchFunc(found, e, newestFirst)
			found = slices.Insert(found, i, e)[:min(len(found)+1, n)]
		}
	}
	return found
}

// startedBefore returns the runs that started before a time.
func startedBefore(runs []*Entry, started int64) []*Entry {
	i, _ := slices.BinarySearchFunc(runs, started, func(e *Entry, t int64) int { return cmp.Compare(e.Started, t) })
	return runs[:i]
}

func newestFirst(a, b *Entry) int { return cmp.Compare(b.Started, a.Started) }

// OldestOpenQuestion returns what a run is waiting for, short enough for a page of runs.
func OldestOpenQuestion(all map[string]status.Question) map[string]status.Question {
	open := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(id string) bool { return all[id].State != status.QuestionOpen })
	if len(open) == 0 {
		return nil
	}
	id := slices.MinFunc(open, func(a, b string) int { return all[a].AskedAt.Compare(all[b].AskedAt) })
	q := all[id]
	if len(q.Text) > maxListedQuestionBytes {
		q.Text = shorten.Text(q.Text, maxListedQuestionBytes) + "…"
	}
	q.Options, q.Metadata, q.Approvers = nil, nil, nil
	return map[string]status.Question{id: q}
}
