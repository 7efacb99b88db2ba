package adminclient

import (
	"context"
	"encoding/json"

	"github.com/statuswire/statuswire/internal/ops/adminrpc"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// runsPerRequest is the largest page of runs.
const runsPerRequest = 100

// Runs returns up to limit runs, newest first, and reports whether there are more. An empty id
// selects all conversations. states is a comma-separated selection, or empty for all.
func (c *Client) Runs(ctx context.Context, id status.ConversationID, states string, limit int) (runs []status.Run, more bool, err error) {
	return c.ListRuns(ctx, RunQuery{Conversation: id, States: states, Limit: limit})
}

// RunQuery selects runs. Conversation, States and Limit are as for Client.Runs.
type RunQuery struct {
	Conversation status.ConversationID
	States       string
	Parent       string // if set, only the steps of this run
	Limit        int
}

// ListRuns is Runs with all filters.
func (c *Client) ListRuns(ctx context.Context, q RunQuery) (runs []status.Run, more bool, err error) {
	for cursor := ""; ; {
		var page struct {
			Runs []status.Run
			Next string
		}
		request := map[string]any{"id": q.Conversation, "state": q.States, "parent": q.Parent, "limit": min(q.Limit-len(runs), runsPerRequest), "cursor": cursor}
		if err := c.caller().Call(ctx, "run.list", request, &page); err != nil {
			return nil, false, err
		}
		runs = append(runs, page.Runs...)
		cursor = page.Next
		if cursor == "" || len(runs) >= q.Limit {
			return runs, cursor != "", nil
		}
	}
}

// Run returns a run with its questions and its whole text.
func (c *Client) Run(ctx context.Context, id status.ConversationID, run string) (whole status.Run, err error) {
	page := func(cursor string) ([]byte, error) {
		return adminrpc.Request[json.RawMessage](ctx, c.caller(), "run.show", map[string]any{"id": id, "run": run, "cursor": cursor})
	}
	reply, err := page("")
	if err == nil {
		reply, err = runop.JoinPages(reply, page)
	}
	if err == nil {
		err = json.Unmarshal(reply, &whole)
	}
	return whole, err
}

// EndRun ends a run as status.RunCancelled, or as status.RunFailed, which a later attempt can
// restart. reason becomes the run's error, and may be empty.
func (c *Client) EndRun(ctx context.Context, id status.ConversationID, run string, state status.RunState, reason string) (status.Run, error) {
	return adminrpc.Request[status.Run](ctx, c.caller(), "run.end", map[string]any{"id": id, "run": run, "state": state, "reason": reason})
}

// DeleteRun stops and deletes a run with its steps and their statuses, and returns the number of steps.
func (c *Client) DeleteRun(ctx context.Context, id status.ConversationID, run string) (steps int, err error) {
	var reply struct {
		Steps int `json:"deleted_steps"`
	}
	err = c.caller().Call(ctx, "run.delete", map[string]any{"id": id, "run": run}, &reply)
	return reply.Steps, err
}
