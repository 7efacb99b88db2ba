// Package subprocess runs a command as a transparent wrapper: input, output, signals and the
// terminal behave as they would without it, while the output is also copied. It takes over the
// signal handling and the children of the calling process. Package runexec uses it.
package subprocess

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

// Exit codes for a command that does not start, as in POSIX shells.
const (
	exitCannotRun = 126
	exitNotFound  = 127
)

// Command describes what to run. It inherits the standard streams.
type Command struct {
	Args []string
	// Env is added to the environment.
	Env []string
	// Copy returns the receiver of a copy of one output stream. Its methods must not block.
	// columns is nil unless the stream goes to a terminal. It returns the current width, or 0.
	Copy func(columns func() int) io.WriteCloser
	// NoTerminal gives the command a pipe also for output that goes to a terminal.
	NoTerminal bool
	// Grace is the time between SIGTERM and SIGKILL.
	Grace time.Duration
	// Warn reports lost output. It must be safe for concurrent use.
	Warn func(error)
	// OnUnstoppable is called if the command itself survives SIGKILL. Wait keeps waiting for it.
	OnUnstoppable func(error)
}

// Exit describes how a command ended.
type Exit struct {
	// Code is the exit code, or 128 plus the number of the fatal signal.
	Code int
	// Stopped means that Wait was asked to stop the command while it was running.
	Stopped bool
	// Signalled means that the stop's SIGTERM has reached a process that does not ignore it.
	Signalled bool
	// Interrupted means that the stop is known to have killed one of the command's processes.
	Interrupted bool
	// Survivors is set if the stop has left processes of the command running.
	Survivors error
	// Err is set if the command did not start, or if its standard output could not be stored.
	Err error
}

// Process is a command that was started, or that failed to start.
type Process struct {
	group         *group
	pipes         []*pipe
	grace         time.Duration
	onUnstoppable func(error)
	startErr      error
}

// Start starts the command. Wait reports a failure. The caller must call Wait and then Close.
func Start(c Command) *Process {
	p := &Process{group: newGroup(), grace: c.Grace, onUnstoppable: c.OnUnstoppable}
	if err := p.start(c); err != nil {
		for errors.Unwrap(err) != nil { // the wrappers repeat the name
			err = errors.Unwrap(err)
		}
		p.startErr = fmt.Errorf("cannot run %q: %w", c.Args[0], err)
	}
	return p
}

func (p *Process) start(c Command) error {
	path, err := exec.LookPath(c.Args[0])
	if err != nil && !errors.Is(err, exec.ErrDot) { // a shell obeys relative entries in PATH too
		return err
	}
	outputs := []*os.File{os.Stdout, os.Stderr}
	if sameFile(os.Stdout, os.Stderr) { // one pipe keeps the order of the two streams
		outputs = outputs[:1]
	}
	var writers []*os.File
	env := slices.Concat(os.Environ(), c.Env, p.group.environment())
	for _, file := range outputs {
		to := output{file: file, isDisplay: isDisplay(file)}
		to.onError = func(err error) { c.Warn(fmt.Errorf("the command goes on, but its output is lost: %w", err)) }
		r, w, err := p.group.connect(&to, !c.NoTerminal)
		if err != nil {
			return err
		}
		defer w.Close()
		writers = append(writers, w)
		p.pipes = append(p.pipes, startPipe(r, to, c.Copy(to.columns())))
		if to.isTerminal && file == os.Stdout {
			env = append(env, withoutPagers(env)...)
		}
	}
	return p.group.start(path, c.Args, &os.ProcAttr{
		Env:   (&exec.Cmd{Env: env}).Environ(), // without duplicates
		Files: []*os.File{os.Stdin, writers[0], writers[len(writers)-1]},
	})
}

// withoutPagers returns the variables that keep programs such as git from waiting in a pager, which
// they start only on a terminal.
func withoutPagers(env []string) []string {
	pagers := []string{"PAGER=cat", "GIT_PAGER=cat"}
	for _, variable := range env {
		if name, _, _ := strings.Cut(variable, "="); name == "MANPAGER" || strings.HasSuffix(name, "_PAGER") {
			pagers = append(pagers, name+"=cat")
		}
	}
	return pagers
}

func sameFile(a, b *os.File) bool {
	infoA, errA := a.Stat()
	infoB, errB := b.Stat()
	return identifiesPipes && errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// Flush returns when the output written so far has been copied.
func (p *Process) Flush() {
	for _, pipe := range p.pipes {
		pipe.flush()
	}
}

// Wait returns when the command has exited and its output is written. Closing stop ends the
// command and its descendants.
func (p *Process) Wait(stop <-chan struct{}) Exit {
	switch {
	case errors.Is(p.startErr, exec.ErrNotFound), errors.Is(p.startErr, fs.ErrNotExist):
		return Exit{Code: exitNotFound, Err: p.startErr}
	case p.startErr != nil:
		return Exit{Code: exitCannotRun, Err: p.startErr}
	}
	exit := p.group.wait(stop, p.grace, p.onUnstoppable)
	var finishing sync.WaitGroup
	for _, pipe := range p.pipes {
		finishing.Go(pipe.finish)
	}
	finished := make(chan struct{})
	go func() {
		finishing.Wait()
		close(finished)
	}()
	if !p.group.awaitOutput(finished) {
		exit.Code = max(exit.Code, 1)
		exit.Err = errors.New("interrupted before all output was written")
		return exit
	}
	// Programs fail if they cannot write their result, but not if they cannot write a diagnostic.
	if err := p.pipes[0].writeErr; err != nil {
		exit.Code = max(exit.Code, 1)
		exit.Err = err
	}
	held := slices.ContainsFunc(p.pipes, func(p *pipe) bool { return p.handedOver })
	if exit.Stopped && exit.Survivors == nil && held && !p.group.findsAll() {
		exit.Survivors = errors.New("the command goes on: a process that cannot be found still holds its output")
	}
	return exit
}

// StopRest ends the processes that the command has left behind, as a stop during Wait would. It
// must follow Wait. The error names those that go on.
func (p *Process) StopRest() (survivors error) {
	if p.startErr != nil {
		return nil
	}
	return p.group.stopRest(p.grace)
}

// WasToldToEnd reports whether this process has got a signal such as SIGTERM, which the command
// gets too. It must follow Wait.
func (p *Process) WasToldToEnd() bool { return p.group.wasToldToEnd() }

// Close releases the terminal. If Ctrl-C killed the command, it kills this process the same way,
// because only then does a shell abort its script or loop.
func (p *Process) Close() { p.group.close() }
