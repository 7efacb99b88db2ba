package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/statuswire/statuswire/internal/cli/runexec"
	"github.com/statuswire/statuswire/internal/platform/termtext"
	"github.com/statuswire/statuswire/status"
)

type execCommand struct {
	shellFlags
	maskFlags
	Conversation conversationID `arg:"" help:"Conversation id."`
	Command      []string       `arg:"" optional:"" help:"The command and its arguments, after --."`
	//lint:ignore SA5008 kong reads every set tag
	startFlags   `set:"id_help=An id that has failed or is still open gets a new attempt. " set:"title_help= Default: the program with its subcommand or script." set:"parent_help= Inside exec, that is the variable STATUSWIRE_RUN. Implies --claim." set:"condition_help= Implies --claim."`
	Claim        bool          `help:"Start the command only once the server confirms that the run is neither completed nor cancelled."`
	NoPTY        bool          `name:"no-pty" help:"Give the command a pipe instead of a pseudo-terminal for output that goes to a terminal."`
	Color        bool          `help:"Keep the colours of output that goes to a terminal, for the run element. --share implies it."`
	Category     category      `default:"engine" placeholder:"NAME" help:"Category of the output. Default: ${default}."`
	Timeout      time.Duration `default:"5m" placeholder:"5m" help:"Time after which the run ends if exec disappears. It does not limit the command. Default: ${default}."`
	Grace        time.Duration `default:"10s" placeholder:"10s" help:"Time between SIGTERM and SIGKILL after a cancel. Default: ${default}."`
	FlushTimeout time.Duration `default:"4s" placeholder:"4s" help:"Time to wait for an unresponsive server after the command's exit. Default: ${default}."`
	Share        bool          `help:"Print a read-only link to the run on standard error. It shows only this run and its steps."`
	linkFlags
}

// shareTimeout is how long the command waits for its link.
const shareTimeout = 10 * time.Second

// linkPrinter returns runexec.Job.ShowRun. Without a link, the command still runs.
func (c *execCommand) linkPrinter(ctx context.Context, std streams) func(run string) {
	if !c.Share {
		return nil
	}
	return func(run string) {
		ctx, cancel := context.WithTimeout(ctx, shareTimeout)
		defer cancel()
		link, err := c.create(ctx, std, c.target(), linkSubject{conversation: c.Conversation, run: run, isStarting: true})
		if err != nil {
			std.warn(fmt.Errorf("cannot make a link: %w", err))
			return
		}
		fmt.Fprintf(std.err, "statuswire: %s\n", link)
	}
}

// wrappedCommand is what follows the -- of exec. It bypasses the parser, and need not be UTF-8.
type wrappedCommand []string

func splitWrappedCommand(args []string) ([]string, wrappedCommand) {
	if i := slices.Index(args, "--"); i > 0 && args[0] == "exec" {
		return args[:i], args[i+1:]
	}
	return args, nil
}

// Run runs the command and passes on its exit code.
func (c *execCommand) Run(ctx context.Context, std streams, command wrappedCommand) error {
	if len(command) == 0 || len(c.Command) > 0 {
		return &usageError{"put the command after --: statuswire exec CONVERSATION -- COMMAND"}
	}
	if err := cmp.Or(
		checkDuration("--timeout", c.Timeout, 100*time.Millisecond, 7),
		checkDuration("--grace", c.Grace, 0, 7),
		checkDuration("--flush-timeout", c.FlushTimeout, time.Millisecond, 7),
		c.linkFlags.check(),
	); err != nil {
		return err
	}
	if c.hasUnknownName() {
		std.warn(errors.New("a --mask-env matches no variable: give the name of an exported variable, not its value"))
	}
	target := c.target()
	start, err := c.request(target.credentials())
	if err != nil {
		return err
	}
	exit := runexec.Exec(ctx, target.client(status.ConversationID(c.Conversation)), runexec.Job{
		Args: command, Env: append(target.environment(), c.maskFlags.environment()), Secrets: c.addVariables(target.credentials()),
		Start: start, Category: status.Category(c.Category),
		Timeout: c.Timeout, Grace: c.Grace, FlushTimeout: c.FlushTimeout, Warn: std.warn,
		Claim: c.Claim, NoTerminal: c.NoPTY, Colors: c.Color || c.Share, NameHidden: c.hiddenWarner(std), ShowRun: c.linkPrinter(ctx, std),
		ShowQuestion: func(line string) {
			fmt.Fprintf(std.err, "statuswire: question %s\n", strings.ReplaceAll(termtext.Text(line), "\n", "\n    "))
		},
	})
	if exit.Err != nil {
		fail(std, exit.Code, exit.Err)
	}
	return exitCode(exit.Code)
}
