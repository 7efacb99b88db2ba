package runs

import (
	"cmp"
	"context"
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

// listing is the reply to list.
type listing struct {
	Runs []status.Run `json:"runs"`
	Next string       `json:"next,omitempty"`
}

func (o *owner) list(ctx context.Context, c call) (any, error) {
	req := c.Request
	var states []status.RunState
	for name := range strings.FieldsFuncSeq(string(req.State), func(r rune) bool { return r == ',' || r == ' ' }) {
		s := status.RunState(name)
		if !s.Ended() && s != status.RunRunning && s != status.RunWaiting {
			return nil, status.ErrBadRequest.Withf("state is %s: use running, waiting, completed, failed, cancelled or timed_out", status.Quote(name))
		}
		states = append(states, s)
	}
	before := int64(math.MaxInt64)
	if req.Cursor != "" {
		var err error
		if before, err = strconv.ParseInt(req.Cursor, 10, 64); err != nil {
			return nil, status.ErrBadRequest.Withf("cursor %s is not the next of a reply", status.Quote(req.Cursor))
		}
	}
	if req.Limit == 0 {
		req.Limit = defaultListLimit
	}
	reply := listing{Runs: []status.Run{}}
	found := o.newest(c, before, req.Limit+1, func(e *entry) bool {
		return e.state != "" && !e.evicted && (states == nil || slices.Contains(states, e.state)) && (req.Exclusive == "" || req.Exclusive == e.exclusive)
	})
	if len(found) > req.Limit {
		found = found[:req.Limit]
		reply.Next = strconv.FormatInt(found[req.Limit-1].started, 10)
	}
	for _, e := range found {
		r, err := o.load(ctx, e)
		if hasCode(err, status.ErrRunNotFound.ErrCode) { // it has just expired
			continue
		}
		if err != nil {
			return nil, err
		}
		if v := o.summary(r, c); states == nil || slices.Contains(states, v.State) {
			if c.Role == RoleOperator && v.State == status.RunWaiting {
				v.Questions = oldestOpenQuestion(o.view(r, c).Questions)
			}
			reply.Runs = append(reply.Runs, v)
		}
	}
	return reply, nil
}

// newest returns up to n matching runs that started before a time, newest first.
func (o *owner) newest(c call, before int64, n int, matches func(*entry) bool) (found []*entry) {
	o.mu.Lock()
	defer o.mu.Unlock()
	add := func(in *conversation) {
		for _, e := range slices.Backward(in.before(before)) {
			if len(found) == n && e.started < found[n-1].started {
				return
			}
			if matches(e) {
				i, _ := slices.BinarySearchFunc(found, e, func(a, b *entry) int { return cmp.Compare(b.started, a.started) })
				found = slices.Insert(found, i, e)[:min(len(found)+1, n)]
			}
		}
	}
	if c.Conversation == "" && c.Role == RoleOperator {
		for _, in := range o.conversations {
			add(in)
		}
	} else if in := o.conversations[c.Conversation]; in != nil {
		add(in)
	}
	return found
}

// oldestOpenQuestion returns what a run is waiting for, short enough for a page of runs.
func oldestOpenQuestion(all map[string]status.Question) map[string]status.Question {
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
