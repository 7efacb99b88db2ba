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
)

// Query selects a page of runs.
type Query struct {
	states    []status.RunState
	exclusive string
	before    int64
	limit     int
}

// ParseQuery reads a list request.
func ParseQuery(req status.RunRequest) (q Query, err error) {
	q = Query{exclusive: req.Exclusive, before: math.MaxInt64, limit: cmp.Or(req.Limit, defaultListLimit)}
	for name := range strings.FieldsFuncSeq(string(req.State), func(r rune) bool { return r == ',' || r == ' ' }) {
		s := status.RunState(name)
		if !s.Ended() && s != status.RunRunning && s != status.RunWaiting {
			return q, status.ErrBadRequest.Withf("state is %s: use running, waiting, completed, failed, cancelled or timed_out", status.Quote(name))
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
func (q Query) Wants(s status.RunState) bool {
	return s != "" && (q.states == nil || slices.Contains(q.states, s))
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
	n := q.limit + 1
	for _, e := range slices.Backward(in.before(q.before)) {
		if len(found) == n && e.Started < found[n-1].Started {
			break
		}
		if q.Wants(e.State) && !e.Evicted && (q.exclusive == "" || q.exclusive == e.exclusive) {
			i, _ := slices.BinarySearchFunc(found, e, func(a, b *Entry) int { return cmp.Compare(b.Started, a.Started) })
			found = slices.Insert(found, i, e)[:min(len(found)+1, n)]
		}
	}
	return found
}

// before returns the runs that started before a time.
func (in *conversation) before(started int64) []*Entry {
	i, _ := slices.BinarySearchFunc(in.order, started, func(e *Entry, t int64) int { return cmp.Compare(e.Started, t) })
	return in.order[:i]
}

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
	q.Options, q.Metadata = nil, nil
	return map[string]status.Question{id: q}
}
