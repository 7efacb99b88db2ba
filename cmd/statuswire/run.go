package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/statuswire/statuswire/internal/platform/redact"
	"github.com/statuswire/statuswire/internal/platform/termtext"
	"github.com/statuswire/statuswire/internal/platform/textenc"
)

// Exit codes. Scripts rely on these values.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// streams are the standard streams of one run.
type streams struct {
	in       io.Reader
	out, err io.Writer
}

// warn reports a problem that does not end the command.
func (s streams) warn(err error) {
	fmt.Fprintf(s.err, "statuswire: warning: %s\n", termtext.Line(redact.Credentials(err.Error())))
}

// warnAll prints the warnings of a server's reply.
func (s streams) warnAll(warnings []string) {
	for _, warning := range warnings {
		s.warn(errors.New(warning))
	}
}

// commands defines the command line for kong.
type commands struct {
	Serve   serveCommand   `cmd:"" group:"Get started:" help:"Run the server."`
	Init    initCommand    `cmd:"" group:"Get started:" help:"Create the keys, or an example application."`
	Publish publishCommand `cmd:"" group:"Get started:" help:"Publish a status, or each line of standard input."`
	Tail    tailCommand    `cmd:"" group:"Get started:" help:"Print a conversation's statuses as they arrive."`
	Exec    execCommand    `cmd:"" group:"Get started:" help:"Run a command, report it as a run, and exit with its code."`
	Share   shareCommand   `cmd:"" group:"Get started:" help:"Print a read-only link to a run or a conversation, or revoke one."`

	Queue    queueCommand    `cmd:"" group:"Script jobs:" help:"Queue a run for a later exec, or as the parent of steps, and print its id."`
	End      endCommand      `cmd:"" group:"Script jobs:" help:"End a queued run, by default as completed. For any other run, see 'run end'."`
	Ask      askCommand      `cmd:"" group:"Script jobs:" help:"Inside exec, ask the users a question and print the answer."`
	NoReturn noReturnCommand `cmd:"" group:"Script jobs:" name:"point-of-no-return" help:"Inside exec, make the run uncancelable. Fails if a cancel came first."`

	Conversation conversationCommand `cmd:"" group:"Manage access:" help:"Manage conversations on the running server."`
	Token        tokenCommand        `cmd:"" group:"Manage access:" help:"Issue development tokens, and revoke tokens on the running server."`
	User         userCommand         `cmd:"" group:"Manage access:" help:"Block and unblock users on the running server."`
	Key          keyCommand          `cmd:"" group:"Manage access:" help:"Manage keys and their bearer tokens on the running server."`

	Runs    runsCommand    `cmd:"" group:"Inspect and troubleshoot:" name:"run" help:"List, show, end and delete runs on the running server."`
	Session sessionCommand `cmd:"" group:"Inspect and troubleshoot:" help:"List and close client connections on the running server."`
	Why     whyCommand     `cmd:"" group:"Inspect and troubleshoot:" help:"Explain why a subject or a token is allowed or denied."`
	Health  healthCommand  `cmd:"" group:"Inspect and troubleshoot:" help:"Exit with 0 if the server is ready, and with 1 if not."`

	Check   checkCommand   `cmd:"" group:"Operate the server:" help:"Validate both configuration files."`
	Backup  backupCommand  `cmd:"" group:"Operate the server:" help:"Back up the running server to a file."`
	Restore restoreCommand `cmd:"" group:"Operate the server:" help:"Restore a backup to the running server."`
	Node    nodeCommand    `cmd:"" group:"Operate the server:" help:"List and remove cluster nodes."`
	Bench   benchCommand   `cmd:"" group:"Operate the server:" help:"Load the running server and report throughput, latency and losses."`

	PrintVersion versionCommand    `cmd:"" group:"About this program:" name:"version" help:"Print the version, commit and data format."`
	Completion   completionCommand `cmd:"" group:"About this program:" help:"Print a shell completion script."`
	Man          manCommand        `cmd:"" group:"About this program:" help:"Print the manual page in roff format."`

	Version kong.VersionFlag `help:"Print the version."`
}

// usageError is a command-line error that the parser cannot detect.
type usageError struct{ text string }

func (e *usageError) Error() string { return e.text }

// exitCode ends the program with a code and no message.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// run parses args, runs the command until it is done or ctx is canceled, and returns the exit
// code.
func run(ctx context.Context, args []string, std streams) int {
	args, wrapped := splitWrappedCommand(args)
	fail := fail
	if logsJSON(args) {
		fail = failJSON
	}
	exited := false
	parser, err := kong.New(&commands{},
		kong.Name("statuswire"),
		kong.Description("Status updates from services to browsers, over NATS.\n\n"+
			"Exit codes: 0 success, 1 failure, 2 usage error."),
		kong.Vars{"version": version().String()},
		kong.Writers(std.out, std.err),
		kong.Exit(func(int) { exited = true }), // --help and --version
		kong.ConfigureHelp(kong.HelpOptions{Compact: true}),
		kong.BindTo(ctx, (*context.Context)(nil)),
		kong.Bind(std, wrapped),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(decodeDuration)),
		kong.Resolvers(kong.ResolverFunc(resolveFromEnv)),
	)
	if err == nil {
		err = detachEnvTags(parser)
	}
	if err != nil {
		return fail(std, exitFailed, err)
	}
	if len(args) > 1 && args[0] == completeArg {
		for _, candidate := range complete(parser.Model.Node, args[1:]) {
			fmt.Fprintln(std.out, candidate)
		}
		return exitOK
	}
	if err := checkUTF8(args); err != nil {
		return fail(std, exitUsage, err)
	}
	if lacksCommand(parser.Model.Node, args) { // a script must still see a usage error
		parser.Stdout = std.err
		_, _ = parser.Parse(append(args, "--help")) // it reports the missing command
		return exitUsage
	}
	command, err := parser.Parse(args)
	if exited {
		return exitOK
	}
	if err != nil {
		return fail(std, exitUsage, fmt.Errorf("%s (`statuswire --help` shows the commands)", redactArgs(err.Error(), args)))
	}
	err = command.Run()
	var usage *usageError
	var code exitCode
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &code):
		return int(code)
	case errors.As(err, &usage):
		return fail(std, exitUsage, err)
	}
	return fail(std, exitFailed, err)
}

// redactArgs masks arguments that may be secrets in a parser error message.
func redactArgs(message string, args []string) string {
	for _, arg := range args {
		if strings.HasPrefix(arg, "--") && strings.Contains(arg, "=") {
			_, arg, _ = strings.Cut(arg, "=")
		}
		message = strings.ReplaceAll(message, arg, redact.Value(arg))
	}
	return redact.Message(message)
}

// checkUTF8 rejects arguments that are not valid UTF-8. Their invalid bytes would become U+FFFD
// when sent to the server or written to a file.
func checkUTF8(args []string) error {
	for i, arg := range args {
		if encodingErr := textenc.Check([]byte(arg)); encodingErr != nil && !isRemovedMember(args, i) {
			return fmt.Errorf("argument %d, %q: %w: write it as UTF-8", i+1, redact.Value(arg), encodingErr)
		}
	}
	return nil
}

// isRemovedMember reports whether args[i] is the --member of `conversation remove`. It names
// a stored user, whose id need not be UTF-8: see storedUserID.
func isRemovedMember(args []string, i int) bool {
	followsRemove := i >= 2 && args[0] == "conversation" && args[1] == "remove"
	return followsRemove && (args[i-1] == "--member" || strings.HasPrefix(args[i], "--member="))
}

// failJSON logs the error as one record.
func failJSON(std streams, code int, err error) int {
	logFlags{LogFormat: logJSON}.logger(std.err).Error("exiting", "error", redact.Credentials(err.Error()), "exit_code", code)
	return code
}

// fail prints each line of the error with the "statuswire: " prefix, and returns code.
func fail(std streams, code int, err error) int {
	for line := range strings.Lines(redact.Credentials(err.Error())) {
		fmt.Fprintf(std.err, "statuswire: %s\n", strings.TrimRight(line, "\n"))
	}
	return code
}
