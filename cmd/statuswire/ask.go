package main

import (
	"context"
	"errors"
	"fmt"
	"os/signal"
	"syscall"
	"time"

	"github.com/statuswire/statuswire/internal/cli/runexec"
	"github.com/statuswire/statuswire/internal/platform/termtext"
)

type askCommand struct {
	shellFlags
	Text     string        `arg:"" help:"The question."`
	Option   []string      `sep:"none" placeholder:"ANSWER" help:"An allowed answer. May be repeated. Default: any answer."`
	Approver []userID      `sep:"none" placeholder:"USER" help:"User who may answer. May be repeated. Default: the run's controllers."`
	ID       runID         `placeholder:"ID" help:"Id of the question. Default: random."`
	Timeout  time.Duration `default:"24h" placeholder:"24h" help:"Time after which the question expires. Default: ${default}."`
}

// Run prints the answer. Without one it prints nothing and fails.
func (c *askCommand) Run(ctx context.Context, std streams) error {
	if err := checkDuration("--timeout", c.Timeout, 100*time.Millisecond, 30); err != nil {
		return err
	}
	parent, ok := runexec.FindParent()
	if !ok {
		return &usageError{"ask needs a run: call it from a command that `statuswire exec` has started"}
	}
	target := c.target()
	question := runexec.Question{ID: target.credentials().ID(string(c.ID)), Text: c.Text, Options: c.Option, Timeout: c.Timeout, Approvers: users(c.Approver)}
	// The handler stays until the exit, because the SIGTERM of a cancel can also follow the server's reply.
	ctx, _ = signal.NotifyContext(ctx, syscall.SIGTERM)
	answer, err := parent.Ask(ctx, target.client(parent.Conversation), target.secrets(std), question)
	if errors.Is(err, runexec.ErrInterrupted) {
		return exitCode(128 + syscall.SIGTERM)
	}
	if err != nil {
		return err
	}
	if len(c.Option) == 0 { // a user wrote it, and exec may pass it to a terminal
		answer = termtext.Text(answer)
	}
	_, err = fmt.Fprintln(std.out, answer)
	return err
}
