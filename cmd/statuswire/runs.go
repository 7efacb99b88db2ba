package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/admin/adminclient"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// runsCommand groups the commands for runs.
type runsCommand struct {
	List   runListCommand   `cmd:"" help:"List runs, newest first."`
	Show   runShowCommand   `cmd:"" help:"Show a run with its questions and text."`
	End    runEndCommand    `cmd:"" help:"End any run, by default as cancelled. To complete a queued run, see 'end'."`
	Delete runDeleteCommand `cmd:"" help:"Stop and delete a run with its steps and statuses."`
}

type runListCommand struct {
	adminFlags
	Conversation conversationID `placeholder:"ID" help:"List only this conversation's runs."`
	Parent       runID          `placeholder:"ID" help:"List only the steps of this run. Needs --conversation."`
	State        []string       `enum:"queued,running,waiting,completed,failed,cancelled,timed_out" placeholder:"STATE" help:"List only runs in these states: ${enum}."`
	Limit        int            `default:"100" placeholder:"100" help:"Most runs to list. Default: ${default}."`
}

// Run lists the runs.
func (c *runListCommand) Run(ctx context.Context, std streams) error {
	if c.Limit < 1 {
		return &usageError{"--limit must be at least 1"}
	}
	if c.Parent != "" && c.Conversation == "" {
		return &usageError{"--parent needs --conversation, because run ids are unique only within one"}
	}
	return c.withClient(func(client *adminclient.Client) error {
		list, more, err := client.ListRuns(ctx, adminclient.RunQuery{
			Conversation: status.ConversationID(c.Conversation), States: strings.Join(c.State, ","), Parent: string(c.Parent), Limit: c.Limit,
		})
		if err != nil {
			return err
		}
		if more {
			fmt.Fprintln(std.err, "statuswire: there are older runs: raise --limit to list them")
		}
		if c.JSON {
			return printJSON(std.out, list...)
		}
		now := time.Now()
		return printRows(std.out, list, "no runs", "CONVERSATION\tRUN\tSTATE\tATTEMPT\tAGE\tLAST HEARTBEAT\tTITLE", func(r status.Run) string {
			return fmt.Sprintf("%s\t%s\t%s\t%d\t%s\t%s\t%s", r.Conversation, quoteIfNeeded(r.ID), shownState(r), runop.ShownAttempt(r),
				age(now, r.StartedAt), age(now, r.LastHeartbeat), printable(r.Title))
		})
	})
}

// shownState tells a queued run from one that a worker holds.
func shownState(r status.Run) string {
	if r.Queued && r.State == status.RunRunning {
		return "queued"
	}
	return string(r.State)
}

// runArgs names a run.
type runArgs struct {
	idArg
	RunID string `arg:"" name:"run" help:"Run id."`
}

type runShowCommand struct {
	adminFlags
	runArgs
}

// Run shows the run.
func (c *runShowCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		r, err := client.Run(ctx, status.ConversationID(c.ID), c.RunID)
		if err != nil {
			return err
		}
		if c.JSON {
			return printJSON(std.out, r)
		}
		return printRun(std.out, r)
	})
}

func printRun(w io.Writer, r status.Run) error {
	var b strings.Builder
	field := func(name, value string) {
		if value != "" {
			fmt.Fprintf(&b, "%-15s %s\n", name, printable(value))
		}
	}
	timeField := func(name string, t time.Time) {
		if !t.IsZero() {
			field(name, t.Format(time.RFC3339))
		}
	}
	field("run", r.ID)
	field("conversation", string(r.Conversation))
	field("title", r.Title)
	field("state", shownState(r))
	if r.Queued {
		field("queued", "no worker holds it; queue timeout "+r.QueueTimeout)
	}
	field("parent", r.Parent)
	if c := r.Children; c != nil {
		field("steps", fmt.Sprintf("%d queued, %d running, %d waiting, %d completed, %d failed, %d cancelled, %d timed out",
			c.Queued, c.Running, c.Waiting, c.Completed, c.Failed, c.Cancelled, c.TimedOut))
	}
	field("attempt", fmt.Sprint(runop.ShownAttempt(r)))
	for _, f := range r.FailedAttempts {
		line := fmt.Sprintf("attempt %d %s at %s", f.Number, f.State, f.At.Format(time.RFC3339))
		if f.Error != nil {
			line += ": " + string(f.Error)
		}
		field("earlier", line)
	}
	switch {
	case r.NoReturnAttempt == 0:
	case r.Job: // the number also counts waits
		field("no return", "passed")
	default:
		field("no return", fmt.Sprint("passed in attempt ", r.NoReturnAttempt))
	}
	field("exclusive", r.Exclusive)
	timeField("started", r.StartedAt)
	timeField("last heartbeat", r.LastHeartbeat)
	timeField("ended", r.EndedAt)
	field("cancelled by", string(r.CancelledBy))
	field("error", string(r.Error))
	field("users see", string(r.UserError))
	field("result", string(r.Result))
	for _, id := range slices.Sorted(maps.Keys(r.Questions)) {
		q := r.Questions[id]
		field("question", fmt.Sprintf("%s (%s): %s", id, q.State, q.Text))
		if q.Approvers != nil {
			field("approvers", fmt.Sprintf("%q", q.Approvers))
		}
		if q.Answer != nil {
			field("answer", fmt.Sprintf("%s, by %s", q.Answer.Value, q.Answer.User))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Parts)) {
		field("part", name)
		for line := range strings.Lines(r.Parts[name]) {
			fmt.Fprintf(&b, "  %s\n", printable(strings.TrimRight(line, "\r\n")))
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

type runEndCommand struct {
	adminFlags
	runArgs
	State  string `enum:"cancelled,failed" default:"cancelled" placeholder:"STATE" help:"cancelled, which stops a command under exec, or failed, which does not, and which a retry can restart. Default: ${default}."`
	Reason string `placeholder:"TEXT" help:"The run's error, which its users can see."`
}

// Run ends the run.
func (c *runEndCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		r, err := client.EndRun(ctx, status.ConversationID(c.ID), c.RunID, status.RunState(c.State), c.secrets(std).Text(c.Reason))
		if err != nil {
			return err
		}
		if r.State == status.RunFailed {
			std.warn(errors.New("this stops no work: if `statuswire exec` holds the run, its command goes on until you end it on its machine"))
		}
		return c.printResult(std.out, r, "ended run %s as %s\n", quoteIfNeeded(r.ID), r.State)
	})
}

type runDeleteCommand struct {
	adminFlags
	runArgs
}

// Run deletes the run.
func (c *runDeleteCommand) Run(ctx context.Context, std streams) error {
	return c.withClient(func(client *adminclient.Client) error {
		steps, err := client.DeleteRun(ctx, status.ConversationID(c.ID), c.RunID)
		if err != nil {
			return err
		}
		result := map[string]any{"id": c.RunID, "conversation": c.ID, "deleted_steps": steps}
		return c.printResult(std.out, result, "deleted run %s (steps: %d)\n", quoteIfNeeded(c.RunID), steps)
	})
}
