package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/statuswire/statuswire/internal/cli/runexec"
	"github.com/statuswire/statuswire/internal/protocol/runop"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

// retryFlags belong to the shell commands that make one change to a run.
type retryFlags struct {
	shellFlags
	Timeout time.Duration `default:"10s" placeholder:"10s" help:"Time to keep retrying. Default: ${default}."`
}

// withClient calls send with a context that ends the retries.
func (f retryFlags) withClient(ctx context.Context, id conversationID, send func(context.Context, apiclient.Client) error) error {
	target := f.target()
	if err := cmp.Or(checkDuration("--timeout", f.Timeout, time.Millisecond, 7), target.checkDataDir()); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.Timeout)
	defer cancel()
	return send(ctx, target.client(status.ConversationID(id)))
}

type queueCommand struct {
	retryFlags
	Conversation conversationID `arg:"" help:"Conversation id."`
	//lint:ignore SA5008 kong reads every set tag
	startFlags   `set:"id_help=" set:"title_help=" set:"parent_help=" set:"condition_help="`
	QueueTimeout time.Duration `default:"24h" placeholder:"24h" help:"Time after which the run times out if no worker has taken it. Default: ${default}."`
}

// Run queues the run and prints its id.
func (c *queueCommand) Run(ctx context.Context, std streams) error {
	if err := checkDuration("--queue-timeout", c.QueueTimeout, 100*time.Millisecond, 30); err != nil {
		return err
	}
	target := c.target()
	request, err := c.request(target.credentials())
	if err != nil {
		return err
	}
	request = runexec.HideSecrets(request, target.secrets(std))
	request.Run = cmp.Or(request.Run, runexec.RandomID())
	request.Queued = true
	request.QueueTimeout = c.QueueTimeout.String()
	if err := runexec.AwaitEnclosingRun(ctx, status.ConversationID(c.Conversation), request.Parent); err != nil {
		return err
	}
	return c.withClient(ctx, c.Conversation, func(ctx context.Context, client apiclient.Client) error {
		run, err := client.Do(ctx, request)
		if err != nil {
			return err
		}
		if run.State.Ended() {
			std.warn(fmt.Errorf("run %q has already ended as %s", run.ID, run.State))
		}
		_, err = fmt.Fprintln(std.out, run.ID)
		return err
	})
}

type endCommand struct {
	retryFlags
	Conversation conversationID `arg:"" help:"Conversation id."`
	RunID        runID          `arg:"" name:"run" help:"Run id."`
	State        string         `enum:"completed,failed,cancelled" default:"completed" placeholder:"STATE" help:"completed, failed or cancelled. Default: ${default}."`
	Reason       string         `placeholder:"TEXT" help:"The run's error, which its users can see."`
	Result       string         `placeholder:"JSON" help:"The run's result."`
	SentBytes    *int           `placeholder:"N" help:"The length of the text in all deltas. Required after a delta without a reply subject."`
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
		SentBytes: c.SentBytes,
	}
	if c.Reason != "" {
		request.Error, _ = json.Marshal(secrets.Text(c.Reason)) // strings always encode
	}
	return c.withClient(ctx, c.Conversation, func(ctx context.Context, client apiclient.Client) error {
		return client.Retries.Do(ctx, func(ctx context.Context) error { return endQueued(ctx, client, request) })
	})
}

// endQueued tries once, because a worker may take the run before a retry.
func endQueued(ctx context.Context, client apiclient.Client, request status.RunRequest) error {
	run, err := client.Try(ctx, apiclient.GetState(request.Run))
	if err != nil {
		return err
	}
	if !run.Queued && !run.State.Ended() {
		return fmt.Errorf("run %q is not queued: its worker ends it, or an operator with `statuswire run end`", run.ID)
	}
	request.Attempt = run.Attempt
	_, err = client.Try(ctx, request)
	return err
}
