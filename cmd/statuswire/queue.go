package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/ops/apiclient"
	"github.com/statuswire/statuswire/internal/ops/runexec"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/status"
)

// retryFlags belong to the shell commands that make one change to a run.
type retryFlags struct {
	shellFlags
	Timeout time.Duration `default:"10s" placeholder:"10s" help:"Time to keep retrying. Default: ${default}."`
}

func (f retryFlags) retry(ctx context.Context, id conversationID, try func(context.Context, *apiclient.Client) error) error {
	target := f.target()
	if err := cmp.Or(checkDuration("--timeout", f.Timeout, time.Millisecond, 7), target.checkDataDir()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	client := target.client(status.ConversationID(id))
	return apiclient.Retry(ctx, nil, func() error { return try(ctx, client) })
}

type queueCommand struct {
	retryFlags
	Conversation conversationID `arg:"" help:"Conversation id."`
	ID           runID          `placeholder:"ID" help:"Id of the run. Default: random."`
	Title        string         `placeholder:"TEXT" help:"Title of the run."`
	Parent       runID          `placeholder:"ID" help:"Make the run a step of this one."`
	Controller   []userID       `sep:"none" placeholder:"USER" help:"User who may cancel and answer. May be repeated. Default: every member."`
	QueueTimeout time.Duration  `default:"24h" placeholder:"24h" help:"Time after which the run times out if no worker has taken it. Default: ${default}."`
}

// Run queues the run and prints its id.
func (c *queueCommand) Run(ctx context.Context, std streams) error {
	if err := checkDuration("--queue-timeout", c.QueueTimeout, 100*time.Millisecond, 30); err != nil {
		return err
	}
	target := c.target()
	credentials := target.credentials()
	request := status.RunRequest{
		Op: runop.Start, Run: cmp.Or(credentials.ID(string(c.ID)), runexec.RandomID()), Parent: credentials.ID(string(c.Parent)),
		Title: target.secrets(std).Text(c.Title), Controllers: users(c.Controller), Queued: true, QueueTimeout: c.QueueTimeout.String(),
	}
	if err := runexec.AwaitEnclosingRun(ctx, status.ConversationID(c.Conversation), request.Parent); err != nil {
		return err
	}
	return c.retry(ctx, c.Conversation, func(ctx context.Context, client *apiclient.Client) error {
		run, err := client.Change(ctx, request)
		if err != nil {
			return err
		}
		if run.State.Ended() {
			std.warn(fmt.Errorf("run %q has already ended as %s", run.ID, run.State))
		}
		if _, err := fmt.Fprintln(std.out, run.ID); err != nil {
			return apiclient.Permanent(err)
		}
		return nil
	})
}

type endCommand struct {
	retryFlags
	Conversation conversationID `arg:"" help:"Conversation id."`
	RunID        runID          `arg:"" name:"run" help:"Run id."`
	State        string         `enum:"completed,failed,cancelled" default:"completed" placeholder:"STATE" help:"completed, failed or cancelled. Default: ${default}."`
	Reason       string         `placeholder:"TEXT" help:"The run's error, which its users can see."`
	Result       string         `placeholder:"JSON" help:"The run's result."`
}

// Run ends a run that no worker holds.
func (c *endCommand) Run(ctx context.Context, std streams) error {
	if c.Result != "" && !json.Valid([]byte(c.Result)) {
		return &usageError{`--result is not valid JSON: write a value such as '{"rows":3}'`}
	}
	target := c.target()
	secrets := target.secrets(std)
	request := status.RunRequest{
		Op: runop.End, Run: target.credentials().ID(string(c.RunID)), State: status.RunState(c.State), Result: json.RawMessage(secrets.JSON(c.Result)),
	}
	if c.Reason != "" {
		request.Error, _ = json.Marshal(secrets.Text(c.Reason)) // strings always encode
	}
	return c.retry(ctx, c.Conversation, func(ctx context.Context, client *apiclient.Client) error {
		run, err := client.Run(ctx, request.Run)
		if err != nil {
			return err
		}
		if !run.Queued && !run.State.Ended() {
			return apiclient.Permanent(fmt.Errorf("run %q is not queued: its worker ends it, or an operator with `statuswire run end`", run.ID))
		}
		request.Attempt = run.Attempt
		_, err = client.Change(ctx, request)
		return err
	})
}
