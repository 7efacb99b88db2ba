package bench

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// stopTimeout is how long a server may take to end by itself.
const stopTimeout = 20 * time.Second

// process is a server in a process of its own.
type process struct {
	cmd   *exec.Cmd
	stdin io.WriteCloser
	lines *bufio.Scanner // its standard output
	ended chan struct{}  // closed when it has ended

	helper *process // a server that it depends on, whose CPU time counts too; may be nil
}

// command runs the program outside the repository. There, Statuswire would load ./nats.conf,
// which an older binary may not understand.
func command(ctx context.Context, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	if path, err := filepath.Abs(cmd.Path); err == nil {
		cmd.Path, cmd.Dir = path, "/"
	}
	return cmd
}

// start runs the program. It ends with this process at the latest.
func start(log io.Writer, name string, args ...string) (*process, error) {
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
	return &process{cmd: cmd, stdin: stdin, lines: bufio.NewScanner(stdout), ended: make(chan struct{})}, nil
}

// line returns the next line of its standard output.
func (p *process) line() (string, error) {
	if !p.lines.Scan() {
		return "", fmt.Errorf("%s exited before it was ready: %w", p.cmd.Path, errors.Join(p.lines.Err(), io.ErrUnexpectedEOF))
	}
	return p.lines.Text(), nil
}

// stop ends the process: by a signal, and if that does not help, for sure.
func (p *process) stop() {
	_ = p.stdin.Close()
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	kill := time.AfterFunc(stopTimeout, func() { _ = p.cmd.Process.Kill() })
	defer kill.Stop()
	_ = p.cmd.Wait()
	if p.helper != nil {
		p.helper.stop()
	}
}

// cpu is the CPU time that all threads of the process have had, user and system,
// to the nanosecond: clock_getcpuclockid(3), as the C library makes it.
func (p *process) cpu() (time.Duration, error) {
	const perProcessScheduler = 2
	var t unix.Timespec
	if err := unix.ClockGettime(int32(^p.cmd.Process.Pid)<<3|perProcessScheduler, &t); err != nil {
		return 0, fmt.Errorf("read CPU time of %s: %w", p.cmd.Path, err)
	}
	if p.helper != nil {
		helped, err := p.helper.cpu()
		return time.Duration(t.Nano()) + helped, err
	}
	return time.Duration(t.Nano()), nil
}

// rss is the memory of the process that is resident, in bytes.
func (p *process) rss() (int, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.cmd.Process.Pid))
	if err != nil {
		return 0, err
	}
	fields := bytes.Fields(b)
	if len(fields) < 2 {
		return 0, fmt.Errorf("unexpected statm content %q", b)
	}
	pages, err := strconv.Atoi(string(fields[1]))
	return pages * os.Getpagesize(), err
}

// machineBusy is the CPU time that anything on the machine has had, in steps of
// 10 ms, and what the host took away.
func machineBusy() (busy, stolen time.Duration, err error) {
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, 0, err
	}
	line, _, _ := strings.Cut(string(b), "\n")
	// cpu user nice system idle iowait irq softirq steal
	fields := strings.Fields(line)
	if len(fields) < 9 {
		return 0, 0, fmt.Errorf("unexpected /proc/stat content %q", line)
	}
	const tick = 10 * time.Millisecond
	for i, f := range fields[1:9] {
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return 0, 0, err
		}
		switch i {
		case 3, 4:
		case 7:
			stolen = time.Duration(n) * tick
		default:
			busy += time.Duration(n) * tick
		}
	}
	return busy, stolen, nil
}

// ownCPU is the CPU time of this process: publisher and crowd.
func ownCPU() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &t)
	return time.Duration(t.Nano())
}

// run runs a program to its end.
func run(ctx context.Context, name string, args ...string) error {
	out, err := command(ctx, name, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
