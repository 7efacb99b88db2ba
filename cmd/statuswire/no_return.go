package main

import (
	"context"
	"time"

	"github.com/statuswire/statuswire/internal/cli/runexec"
)

type noReturnCommand struct {
	Timeout time.Duration `default:"30s" placeholder:"30s" help:"Time to wait for the server's confirmation. Default: ${default}."`
}

// Run succeeds only if the run can no longer be cancelled.
func (c *noReturnCommand) Run(ctx context.Context) error {
	if err := checkDuration("--timeout", c.Timeout, time.Millisecond, 7); err != nil {
		return err
	}
	parent, ok := runexec.FindParent()
	if !ok {
		return &usageError{"point-of-no-return needs a run: call it from a command that `statuswire exec` has started"}
	}
	return parent.PassNoReturn(ctx, c.Timeout)
}
