package runs

import (
	"context"
	"errors"
	"time"

	"github.com/statuswire/statuswire/internal/platform/memory"
	"github.com/statuswire/statuswire/internal/runs/catalog"
	"github.com/statuswire/statuswire/status"
)

// listing is the reply to list.
type listing struct {
	Runs []status.Run `json:"runs"`
	Next string       `json:"next,omitempty"`
}

func (rd *reader) list(ctx context.Context, call call) (any, error) {
	query, err := catalog.ParseQuery(call.Request)
	if err == nil {
		err = query.Inspect(call.Inspection, time.Now(), rd.isSilentLocked)
	}
	if err != nil {
		return nil, err
	}
	query.LimitTo(call.OnlyRun)
	if call.Role != RoleOperator {
		query.Omit(rd.deps.isHidden)
	}
	allConversations := call.Conversation == "" && call.Role == RoleOperator
	rd.table.mu.Lock()
	found, next := rd.table.catalog.List(call.Conversation, allConversations, query)
	rd.table.mu.Unlock()
	reply := listing{[]status.Run{}, next}
	for _, e := range found {
		var r *run
		memory.Contain(func() { r, err = rd.table.load(ctx, e) }) // the records may lie between long texts
		if errors.Is(err, status.ErrRunNotFound) {                // it has just expired
			continue
		}
		if err != nil {
			return nil, err
		}
		if v := rd.summary(r, call); query.Wants(v.State, v.Queued) {
			if call.Role == RoleOperator {
				whole := rd.table.view(r, call)
				v.Questions = catalog.OldestOpenQuestion(whole.Questions)
				v.Error = catalog.ErrorMessage(whole.Error)
			}
			reply.Runs = append(reply.Runs, v)
		}
	}
	return reply, nil
}

// isSilentLocked reports whether a run's worker has missed a heartbeat.
func (rd *reader) isSilentLocked(e *catalog.Entry) bool {
	r := rd.table.loaded[e]
	return r != nil && rd.table.clock.Silent(&r.rec, r.timer)
}
