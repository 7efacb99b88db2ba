package bench

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// stopTimeout is how long a process may take to exit before it is killed.
const stopTimeout = 20 * time.Second

// process is a child process, usually a server.
type process struct {
	cmd      *exec.Cmd
	stdin    io.WriteCloser
	lines    *bufio.Scanner // standard output
	stopOnce sync.Once
	backend  *process // a server that this one depends on, whose CPU time counts too; may be nil
}

// command returns a command that runs outside the repository. Inside it, Statuswire would load
// ./nats.conf, which an older binary may not understand.
func command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	if path, err := filepath.Abs(cmd.Path); err == nil {
		cmd.Path = path
		cmd.Dir = "/"
	}
	return cmd
}

// startProcess starts a program. The kernel kills it when this process exits.
func startProcess(log io.Writer, name string, args ...string) (*process, error) {
	cmd := command(context.Background(), name, args...)
	cmd.Stderr = log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot start %s: %w", name, err)
	}
	return &process{cmd: cmd, stdin: stdin, lines: bufio.NewScanner(stdout)}, nil
}

// line returns the next line of the standard output.
func (p *process) line() (string, error) {
	if !p.lines.Scan() {
		return "", fmt.Errorf("%s exited before it was ready: %w", p.cmd.Path, errors.Join(p.lines.Err(), io.ErrUnexpectedEOF))
	}
	return p.lines.Text(), nil
}

// awaitLine skips the standard output up to the first line that satisfies match.
func (p *process) awaitLine(match func(line string) bool) error {
	for {
		if line, err := p.line(); err != nil || match(line) {
			return err
		}
	}
}

// stop sends SIGTERM, and SIGKILL after stopTimeout. It may be called twice, or on a nil process.
func (p *process) stop() {
	if p == nil {
		return
	}
	p.stopOnce.Do(func() {
		_ = p.stdin.Close()
		_ = p.cmd.Process.Signal(syscall.SIGTERM)
		kill := time.AfterFunc(stopTimeout, func() { _ = p.cmd.Process.Kill() })
		defer kill.Stop()
		_ = p.cmd.Wait()
	})
}

// runProgram runs a program and waits for it to exit.
func runProgram(ctx context.Context, name string, args ...string) error {
	out, err := command(ctx, name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
