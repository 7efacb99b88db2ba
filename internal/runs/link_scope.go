package runs

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/protocol/runscope"
	"github.com/statuswire/statuswire/internal/protocol/strictjson"
	"github.com/statuswire/statuswire/internal/runs/state"
	"github.com/statuswire/statuswire/status"
)

// A read-only link that names a run sees only that run and its steps. To its holder, no other run exists.

// maxStepsPerPage is the highest limit of a list.
const maxStepsPerPage = 100

// maySee reports whether a run exists for the sender. parent is empty unless the run is a step.
func (s Sender) maySee(run, parent string) bool {
	return s.OnlyRun == "" || run == s.OnlyRun || parent == s.OnlyRun
}

// Scope returns the statuses that belong to a run and its steps. The run need not exist.
func (s *Service) Scope(ctx context.Context, c status.ConversationID, run string) (*runscope.Scope, error) {
	steps := runscope.Steps{StartedAt: map[string]time.Time{}, ListedAt: time.Now()}
	list := call{
		Conversation: c, Sender: Sender{Role: RoleOperator}, StartsOnly: true,
		Request: status.RunRequest{Op: runop.List, Parent: run, Limit: maxStepsPerPage},
	}
	for {
		data, refusal := s.do(ctx, list)
		if refusal != nil {
			return nil, refusal
		}
		var page listing
		if err := json.Unmarshal(data, &page); err != nil {
			return nil, err
		}
		for _, step := range page.Runs {
			steps.StartedAt[step.ID] = step.StartedAt
		}
		if page.Next == "" {
			return runscope.New(run, steps), nil
		}
		list.Request.Cursor = page.Next
	}
}

// stepStarts serves a list with call.StartsOnly, in one page and from memory.
func (rd *reader) stepStarts(c call) (reply listing) {
	rd.table.mu.Lock()
	defer rd.table.mu.Unlock()
	for _, step := range rd.table.catalog.Lookup(c.Conversation, c.Request.Parent).Steps() {
		reply.Runs = append(reply.Runs, status.Run{ID: step.ID, StartedAt: time.Unix(0, step.Started)})
	}
	return reply
}

// narrowReply removes the runs that the sender may not see from another node's successful reply. An owner
// of release 0.9 ignores Sender.OnlyRun.
func narrowReply(c call, data []byte) ([]byte, *status.Error) {
	if c.Request.Op == runop.List {
		return narrowList(c, data)
	}
	if c.Request.Run == c.OnlyRun {
		return data, nil
	}
	var run struct{ ID, Parent string }
	if json.Unmarshal(data, &run) != nil || !c.maySee(run.ID, run.Parent) {
		return nil, state.NotFoundError(c.Request.Run)
	}
	return data, nil
}

func narrowList(c call, data []byte) ([]byte, *status.Error) {
	var page listing
	if json.Unmarshal(data, &page) != nil {
		return nil, errUnavailable
	}
	page.Runs = slices.DeleteFunc(page.Runs, func(r status.Run) bool { return !c.maySee(r.ID, r.Parent) })
	data, err := strictjson.Encode(page)
	if err != nil {
		return nil, errUnavailable
	}
	return data, nil
}

// EarliestStart is journal.Store.EarliestStart.
func (s *Service) EarliestStart(ctx context.Context, c status.ConversationID, run string) (time.Time, error) {
	return s.store.EarliestStart(ctx, c, run)
}
